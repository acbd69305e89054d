package fsm

import "bytes"

var listCommands = []Command{
	{Name: "LINDEX", Arity: 3, Flags: ReadOnly | Partial | ChecksReply, Keys: firstKey, Group: "list", Since: "1.0.0",
		Summary: "Reads the list element at a position; -1 is the tail.", Syntax: "key index", Cost: "O(N) for an index N elements from the nearer end", Run: lindexCommand},
	{Name: "LINSERT", Arity: 5, Flags: Write | DenyOOM | Partial, Keys: firstKey, KeyFlags: "RW insert", Group: "list", Since: "2.2.0",
		Summary: "Puts a new element next to the first occurrence of a pivot, and returns the list's length.",
		Syntax:  "key <BEFORE | AFTER> pivot element", Cost: "O(N) for a pivot N elements from the head", Run: linsertCommand},
	{Name: "LLEN", Arity: 2, Flags: ReadOnly | Fast, Keys: firstKey, KeyFlags: "RO", Group: "list", Since: "1.0.0",
		Summary: "Counts a list's elements; a missing key has 0.", Syntax: "key", Cost: "O(1)", Run: llenCommand},
	{Name: "LMOVE", Arity: 5, Flags: Write | DenyOOM | Partial | LongReply, Keys: twoKeys, KeyFlags: "RW access delete, RW insert", Group: "list", Since: "6.2.0",
		Summary: "Moves an element from an end of one list to an end of another, and returns it.",
		Syntax:  "source destination <LEFT | RIGHT> <LEFT | RIGHT>", Cost: "O(1)", Run: lmoveCommand},
	{Name: "LMPOP", Arity: -4, Flags: Write | Partial | LongReply, Keys: countedKey, KeyFlags: "RW access delete", Group: "list", Since: "7.0.0",
		Summary: "Pops elements from the first non-empty list.", Syntax: "numkeys key [key ...] <LEFT | RIGHT> [COUNT count]",
		Cost: "O(K+N) for K keys and N popped elements", Run: lmpopCommand},
	{Name: "LPOP", Arity: -2, Flags: Write | Fast | LongReply, Keys: firstKey, KeyFlags: "RW access delete", prefetch: listHead, Group: "list", Since: "1.0.0",
		Summary: "Takes elements off a list's head and returns them: one, or up to a count.",
		Syntax:  "key [count]", Cost: "O(N) for N elements returned", Run: popCommand("lpop", left)},
	{Name: "LPOS", Arity: -3, Flags: ReadOnly | ChecksReply, Keys: firstKey, Group: "list", Since: "6.0.6",
		Summary: "Searches a list for a value, and returns where it occurs.", Syntax: "key element [RANK rank] [COUNT num-matches] [MAXLEN len]",
		Cost: "O(N) for a list of N elements", Run: lposCommand},
	{Name: "LPUSH", Arity: -3, Flags: Write | DenyOOM | Fast, Keys: firstKey, KeyFlags: "RW insert", prefetch: listHead, Group: "list", Since: "1.0.0",
		Summary: "Pushes elements onto the head of a list.", Syntax: "key element [element ...]", Cost: "O(N) for N arguments", Run: pushCommand("lpush", left, true)},
	{Name: "LPUSHX", Arity: -3, Flags: Write | DenyOOM | Fast, Keys: firstKey, KeyFlags: "RW insert", Group: "list", Since: "2.2.0",
		Summary: "Pushes elements onto the head of a list, if it exists.",
		Syntax:  "key element [element ...]", Cost: "O(N) for N arguments", Run: pushCommand("lpush", left, false)},
	{Name: "LRANGE", Arity: 4, Flags: ReadOnly | Partial | ChecksReply, Keys: firstKey, Group: "list", Since: "1.0.0",
		Summary: "Reads a list between two inclusive positions; negative ones count from the tail.",
		Syntax:  "key start stop", Cost: "O(S+N) to read N elements that begin S from the nearer end", Run: lrangeCommand},
	{Name: "LREM", Arity: 4, Flags: Write | Partial, Keys: firstKey, KeyFlags: "RW delete", Group: "list", Since: "1.0.0",
		Summary: "Deletes up to a count of a value's occurrences in a list: from the tail if the count is negative, and all if it is 0.",
		Syntax:  "key count element", Cost: "O(N) for a list of N elements", Run: lremCommand},
	{Name: "LSET", Arity: 4, Flags: Write | DenyOOM | Partial, Keys: firstKey, Group: "list", Since: "1.0.0",
		Summary: "Replaces an element of a list.", Syntax: "key index element", Cost: "O(N) for a list of N elements", Run: lsetCommand},
	{Name: "LTRIM", Arity: 4, Flags: Write | Partial, Keys: firstKey, KeyFlags: "RW delete", Group: "list", Since: "1.0.0",
		Summary: "Keeps only the list elements between two inclusive positions.", Syntax: "key start stop", Cost: "O(N) for N discarded elements", Run: ltrimCommand},
	{Name: "RPOP", Arity: -2, Flags: Write | Fast | LongReply, Keys: firstKey, KeyFlags: "RW access delete", prefetch: listTail, Group: "list", Since: "1.0.0",
		Summary: "Takes elements off a list's tail and returns them: one, or up to a count.",
		Syntax:  "key [count]", Cost: "O(N) for N elements returned", Run: popCommand("rpop", right)},
	{Name: "RPOPLPUSH", Arity: 3, Flags: Write | DenyOOM | Partial | LongReply, Keys: twoKeys, KeyFlags: "RW access delete, RW insert", prefetch: listTail, Group: "list", Since: "1.2.0",
		Summary: "Moves the tail of one list to the head of another, and returns it.", Syntax: "source destination", Cost: "O(1)", Run: rpoplpushCommand},
	{Name: "RPUSH", Arity: -3, Flags: Write | DenyOOM | Fast, Keys: firstKey, KeyFlags: "RW insert", Group: "list", Since: "1.0.0",
		Summary: "Pushes elements onto the tail of a list.", Syntax: "key element [element ...]", Cost: "O(N) for N arguments", Run: pushCommand("rpush", right, true)},
	{Name: "RPUSHX", Arity: -3, Flags: Write | DenyOOM | Fast, Keys: firstKey, KeyFlags: "RW insert", Group: "list", Since: "2.2.0",
		Summary: "Pushes elements onto the tail of a list, if it exists.",
		Syntax:  "key element [element ...]", Cost: "O(N) for N arguments", Run: pushCommand("rpush", right, false)},
}

// side is an end of a list.
type side int

const (
	left side = iota
	right
)

func sideArg(arg []byte) (side, error) {
	switch {
	case is(arg, "LEFT"):
		return left, nil
	case is(arg, "RIGHT"):
		return right, nil
	}
	return 0, ErrSyntax
}

func (l *list) push(s side, element []byte) {
	if s == left {
		l.insert(0, element)
	} else {
		l.insert(l.n, element)
	}
}

// index returns the index of the element at one end of the list: the head for left, the tail for right.
func (l *list) index(s side) int {
	if s == left {
		return 0
	}
	return l.n - 1
}

var pushEvents, popEvents = [...]string{"lpush", "rpush"}, [...]string{"lpop", "rpop"}

func pushCommand(event string, s side, create bool) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		if !create {
			if _, ok, err := get[*list](tx, args[1]); err != nil || !ok {
				return Int(0), err
			}
		}
		l, err := getOrCreate(tx, args[1], newList)
		if err != nil {
			return nil, err
		}
		for _, element := range args[2:] {
			l.push(s, element)
		}
		tx.changed(listEvent, event, args[1])
		return Int(int64(l.n)), nil
	}
}

func popCommand(event string, s side) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		if len(args) > 3 {
			return nil, ErrArity(event)
		}
		count, err := optionalCount(args)
		if err != nil {
			return nil, err
		}
		l, ok, err := get[*list](tx, args[1])
		switch {
		case err != nil:
			return nil, err
		case !ok && count < 0:
			return Nil, nil
		case !ok:
			return NilArray, nil
		case count < 0:
			reply := Bulk(l.at(l.index(s)))
			l, _, _ := edit[*list](tx, args[1])
			tx.dropElements(args[1], l, s, 1)
			return reply, nil
		}
		return tx.popElements(args[1], s, count), nil
	}
}

// popElements removes up to count elements from one end of the existing list at a key, and returns them as an array
// reply.
func (tx *Tx) popElements(key []byte, s side, count int64) Reply {
	if count == 0 {
		return EmptyArray
	}
	l, _, _ := edit[*list](tx, key)
	n := int(min(count, int64(l.n)))
	tx.visits(n)
	var b Builder
	b.Array(n)
	write := func(_ int, element []byte) bool {
		b.Bulk(element)
		n--
		return n > 0
	}
	taken := n
	if s == left {
		l.forward(0, write)
	} else {
		l.backward(l.n-1, write)
	}
	tx.dropElements(key, l, s, taken)
	return b.Reply()
}

// dropElements removes n elements from one end of l, the editable list at key. It emits the pop event, and deletes the
// key if the list becomes empty.
func (tx *Tx) dropElements(key []byte, l *list, s side, n int) {
	if s == left {
		l.remove(0, n)
	} else {
		l.remove(l.n-n, n)
	}
	tx.changed(listEvent, popEvents[s], key)
	tx.deleteIfEmpty(key, l.n)
}

func lmpopCommand(tx *Tx, args [][]byte) (Reply, error) {
	keys, rest, err := countedKeys(args[1:])
	if err != nil {
		return nil, err
	}
	if len(rest) == 0 {
		return nil, ErrSyntax
	}
	s, err := sideArg(rest[0])
	if err != nil {
		return nil, err
	}
	count, err := popCount(rest[1:])
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		_, ok, err := get[*list](tx, key)
		if err != nil {
			return nil, err
		}
		if ok {
			var b Builder
			b.Array(2)
			b.Bulk(key)
			b.Append(tx.popElements(key, s, count))
			return b.Reply(), nil
		}
	}
	return NilArray, nil
}

func lmoveCommand(tx *Tx, args [][]byte) (Reply, error) {
	from, err := sideArg(args[3])
	if err != nil {
		return nil, err
	}
	to, err := sideArg(args[4])
	if err != nil {
		return nil, err
	}
	return tx.moveElement(args[1], args[2], from, to)
}

func rpoplpushCommand(tx *Tx, args [][]byte) (Reply, error) {
	return tx.moveElement(args[1], args[2], right, left)
}

func (tx *Tx) moveElement(source, destination []byte, from, to side) (Reply, error) {
	l, ok, err := get[*list](tx, source)
	if err != nil || !ok {
		return Nil, err
	}
	if _, _, err := get[*list](tx, destination); err != nil {
		return nil, err
	}
	element := bytes.Clone(l.at(l.index(from)))
	// Remove, push and emit the events in the same order as Redis, which matters if the source and the destination are
	// the same list.
	l, _, _ = edit[*list](tx, source)
	l.remove(l.index(from), 1)
	target, _ := getOrCreate(tx, destination, newList)
	target.push(to, element)
	tx.changed(listEvent, pushEvents[to], destination)
	tx.changed(listEvent, popEvents[from], source)
	tx.deleteIfEmpty(source, l.n)
	return Bulk(element), nil
}

func llenCommand(tx *Tx, args [][]byte) (Reply, error) {
	l, ok, err := get[*list](tx, args[1])
	if err != nil || !ok {
		return Int(0), err
	}
	return Int(int64(l.n)), nil
}

func lindexCommand(tx *Tx, args [][]byte) (Reply, error) {
	l, ok, err := get[*list](tx, args[1])
	if err != nil || !ok {
		return Nil, err
	}
	index, err := intArg(args[2])
	if err != nil {
		return nil, err
	}
	if index < 0 {
		index += int64(l.n)
	}
	if index < 0 || index >= int64(l.n) {
		return Nil, nil
	}
	return Bulk(l.at(int(index))), nil
}

func lsetCommand(tx *Tx, args [][]byte) (Reply, error) {
	l, ok, err := get[*list](tx, args[1])
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, ErrNoSuchKey
	}
	index, err := intArg(args[2])
	if err != nil {
		return nil, err
	}
	if index < 0 {
		index += int64(l.n)
	}
	if index < 0 || index >= int64(l.n) {
		return nil, NewError("ERR", "index out of range")
	}
	l, _, _ = edit[*list](tx, args[1])
	l.set(int(index), args[3])
	tx.changed(listEvent, "lset", args[1])
	return OK, nil
}

func linsertCommand(tx *Tx, args [][]byte) (Reply, error) {
	after := is(args[2], "AFTER")
	if !after && !is(args[2], "BEFORE") {
		return nil, ErrSyntax
	}
	l, ok, err := get[*list](tx, args[1])
	if err != nil || !ok {
		return Int(0), err
	}
	at := -1
	tx.charge(searchWork * l.n)
	l.forward(0, func(index int, element []byte) bool {
		if bytes.Equal(element, args[3]) {
			at = index
		}
		return at < 0
	})
	if at < 0 {
		return Int(-1), nil
	}
	if after {
		at++
	}
	l, _, _ = edit[*list](tx, args[1])
	l.insert(at, args[4])
	tx.changed(listEvent, "linsert", args[1])
	return Int(int64(l.n)), nil
}

func lrangeCommand(tx *Tx, args [][]byte) (Reply, error) {
	start, stop, err := rangeArgs(args[2], args[3])
	if err != nil {
		return nil, err
	}
	l, ok, err := get[*list](tx, args[1])
	if err != nil || !ok {
		return EmptyArray, err
	}
	first, last := clip(start, stop, l.n)
	if first > last {
		return EmptyArray, nil
	}
	tx.visits(last - first + 1)
	var b Builder
	b.Array(last - first + 1)
	l.forward(first, func(index int, element []byte) bool {
		b.Bulk(element)
		tx.checkReply(&b)
		return index < last
	})
	return b.Reply(), nil
}

func ltrimCommand(tx *Tx, args [][]byte) (Reply, error) {
	start, stop, err := rangeArgs(args[2], args[3])
	if err != nil {
		return nil, err
	}
	l, ok, err := edit[*list](tx, args[1])
	if err != nil || !ok {
		return OK, err
	}
	if first, last := clip(start, stop, l.n); first > last {
		l.remove(0, l.n)
	} else {
		tx.visits(l.n - 1 - last + first)
		l.remove(last+1, l.n-1-last)
		l.remove(0, first)
	}
	tx.changed(listEvent, "ltrim", args[1])
	tx.deleteIfEmpty(args[1], l.n)
	return OK, nil
}

func lremCommand(tx *Tx, args [][]byte) (Reply, error) {
	count, err := intArg(args[2])
	if err != nil {
		return nil, err
	}
	l, ok, err := get[*list](tx, args[1])
	if err != nil || !ok {
		return Int(0), err
	}
	limit := count
	if count <= 0 {
		limit = max(-count, 0)
	}
	tx.charge(searchWork * l.n)
	var found []int // indexes of the matching elements, in search order
	look := func(index int, element []byte) bool {
		if bytes.Equal(element, args[3]) {
			found = append(found, index)
		}
		return limit == 0 || int64(len(found)) < limit
	}
	if count < 0 {
		l.backward(l.n-1, look)
	} else {
		l.forward(0, look)
	}
	if len(found) == 0 {
		return Int(0), nil
	}
	tx.visits(len(found))
	l, _, _ = edit[*list](tx, args[1])
	for i := range found {
		index := found[i]
		if count >= 0 {
			index = found[len(found)-1-i]
		}
		l.remove(index, 1)
	}
	tx.changed(listEvent, "lrem", args[1])
	tx.deleteIfEmpty(args[1], l.n)
	return Int(int64(len(found))), nil
}

// lposOptions are the options of LPOS.
type lposOptions struct {
	rank   int64 // RANK: which match to return first, from 1; negative to search from the tail
	count  int64 // COUNT: matches to return, 0 for all; -1 without the option, for a single reply
	maxlen int64 // MAXLEN: the most elements to compare; 0 for no limit
}

func parseLpos(args [][]byte) (o lposOptions, err error) {
	o = lposOptions{rank: 1, count: -1}
	for i := 3; i < len(args); i += 2 {
		if i+1 == len(args) {
			return o, ErrSyntax
		}
		n, err := intArg(args[i+1])
		switch {
		case is(args[i], "RANK"):
			switch {
			case err != nil:
				return o, err
			case n == 0:
				return o, NewError("ERR", "RANK can't be zero: use 1 to start from the first match, "+
					"2 from the second ... or use negative to start from the end of the list")
			}
			o.rank = n
		case is(args[i], "COUNT"):
			if err != nil || n < 0 {
				return o, NewError("ERR", "COUNT can't be negative")
			}
			o.count = n
		case is(args[i], "MAXLEN"):
			if err != nil || n < 0 {
				return o, NewError("ERR", "MAXLEN can't be negative")
			}
			o.maxlen = n
		default:
			return o, ErrSyntax
		}
	}
	return o, nil
}

func lposCommand(tx *Tx, args [][]byte) (Reply, error) {
	o, err := parseLpos(args)
	if err != nil {
		return nil, err
	}
	none := Nil
	if o.count >= 0 {
		none = EmptyArray
	}
	l, ok, err := get[*list](tx, args[1])
	if err != nil || !ok {
		return none, err
	}
	var found []int
	skip, compared := max(o.rank, -o.rank, 1)-1, int64(0) // -o.rank overflows for the smallest int64, which Redis treats like -1
	look := func(index int, element []byte) bool {
		compared++
		if o.maxlen > 0 && compared > o.maxlen {
			return false
		}
		if bytes.Equal(element, args[2]) {
			if skip > 0 {
				skip--
			} else {
				found = append(found, index)
			}
		}
		return o.count == 0 || int64(len(found)) < max(o.count, 1)
	}
	if o.rank < 0 {
		l.backward(l.n-1, look)
	} else {
		l.forward(0, look)
	}
	if o.count < 0 {
		if len(found) == 0 {
			return Nil, nil
		}
		return Int(int64(found[0])), nil
	}
	var b Builder
	b.Array(len(found))
	for _, index := range found {
		b.Int(int64(index))
	}
	return b.Reply(), nil
}
