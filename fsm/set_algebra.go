package fsm

import "slices"

// operation computes the union, intersection or difference of sets, and calls visit for each member of the result until
// visit returns false. The member's bytes are valid only during that call. A nil set counts as empty.
type operation func(tx *Tx, sets []*set, visit func(m []byte) bool)

func union(tx *Tx, sets []*set, visit func(m []byte) bool) {
	if tx.since(mergedUnions) {
		// cluster version 1 does not merge the input sets first, because that changes the order of the union's members
		sets = merged(tx, sets)
	}
	for i, s := range sets {
		if s == nil {
			continue
		}
		before := sets[:i]
		tx.supplement(elementWork * s.n * len(before))
		chargeSearches(tx, s.n, before)
		more := true
		s.each(func(m []byte) bool {
			if !inAny(before, m) {
				more = visit(m)
			}
			return more
		})
		if !more {
			return
		}
	}
}

// merged speeds up membership tests against many sets. Given more than four sets, it returns a slice that holds only
// their union. It returns four or fewer sets unchanged.
func merged(tx *Tx, sets []*set) []*set {
	if len(sets) <= 4 {
		return sets
	}
	all := newSet()
	for _, s := range sets {
		if s != nil {
			s.each(func(m []byte) bool { all.add(m); return true })
			tx.chargeScans(s.n, all.n)
		}
	}
	return []*set{all}
}

func inAny(sets []*set, m []byte) bool {
	return slices.ContainsFunc(sets, func(s *set) bool { return s != nil && s.has(m) })
}

// chargeSearches charges a running script's instruction budget for looking up the given number of members in each of
// the sets.
func chargeSearches(tx *Tx, members int, sets []*set) {
	for _, s := range sets {
		if s != nil {
			tx.chargeScans(members, s.n)
		}
	}
}

func intersection(tx *Tx, sets []*set, visit func(m []byte) bool) {
	if slices.Contains(sets, nil) {
		return
	}
	sets = slices.Clone(sets)
	slices.SortStableFunc(sets, func(a, b *set) int { return a.n - b.n })
	tx.visits(sets[0].n * len(sets))
	chargeSearches(tx, sets[0].n, sets[1:])
	sets[0].each(func(m []byte) bool {
		for _, s := range sets[1:] {
			if !s.has(m) {
				return true
			}
		}
		return visit(m)
	})
}

func difference(tx *Tx, sets []*set, visit func(m []byte) bool) {
	if sets[0] == nil {
		return
	}
	others, members := sets[1:], 0
	for _, s := range others {
		if s != nil {
			members += s.n
		}
	}
	tx.supplement(elementWork * min(sets[0].n*len(others), members+sets[0].n))
	if sets[0].n*len(others) > members {
		others = merged(tx, others)
	}
	chargeSearches(tx, sets[0].n, others)
	sets[0].each(func(m []byte) bool { return inAny(others, m) || visit(m) })
}

// setsAt returns the set at each key, with nil for a key that does not exist.
func setsAt(tx *Tx, keys [][]byte) ([]*set, error) {
	sets := make([]*set, len(keys))
	for i, key := range keys {
		s, ok, err := get[*set](tx, key)
		if err != nil {
			return nil, err
		}
		if ok {
			sets[i] = s
		}
	}
	return sets, nil
}

func setOperation(op operation) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		sets, err := setsAt(tx, args[1:])
		if err != nil {
			return nil, err
		}
		var found, b Builder
		n := 0
		op(tx, sets, func(m []byte) bool {
			found.Bulk(m)
			n++
			return true
		})
		b.Set(n)
		b.Append(found.Reply())
		return b.Reply(), nil
	}
}

func setStore(event string, op operation) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		sets, err := setsAt(tx, args[2:])
		if err != nil {
			return nil, err
		}
		result := newSet()
		op(tx, sets, func(m []byte) bool { result.add(m); return true })
		tx.chargeNewSet(result.n)
		if result.n == 0 {
			tx.delAndNotify(args[1])
			return Int(0), nil
		}
		tx.put(args[1], result, 0)
		tx.changed(setEvent, event, args[1])
		return Int(int64(result.n)), nil
	}
}

func sintercardCommand(tx *Tx, args [][]byte) (Reply, error) {
	n, err := intArg(args[1])
	switch {
	case err != nil || n <= 0:
		return nil, NewError("ERR", "numkeys should be greater than 0")
	case n > int64(len(args)-2):
		return nil, NewError("ERR", "Number of keys can't be greater than number of args")
	}
	limit, rest := int64(0), args[2+n:]
	for i := 0; i < len(rest); i += 2 {
		if !is(rest[i], "LIMIT") || i+1 == len(rest) {
			return nil, ErrSyntax
		}
		limit, err = intArg(rest[i+1])
		if err != nil || limit < 0 {
			return nil, NewError("ERR", "LIMIT can't be negative")
		}
	}
	sets, err := setsAt(tx, args[2:2+n])
	if err != nil {
		return nil, err
	}
	count := int64(0)
	intersection(tx, sets, func([]byte) bool {
		count++
		return limit == 0 || count < limit
	})
	return Int(count), nil
}
