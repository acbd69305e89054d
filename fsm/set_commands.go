package fsm

import (
	"slices"
)

var setCommands = []Command{
	{Name: "SADD", Arity: -3, Flags: Write | DenyOOM | Fast, Keys: firstKey, KeyFlags: "RW insert", Group: "set", Since: "1.0.0",
		Summary: "Puts members into a set, and returns how many were new.", Syntax: "key member [member ...]", Cost: "O(N) for N arguments", Run: saddCommand},
	{Name: "SCARD", Arity: 2, Flags: ReadOnly | Fast, Keys: firstKey, KeyFlags: "RO", Group: "set", Since: "1.0.0",
		Summary: "Counts the members of a set.", Syntax: "key", Cost: "O(1)", Run: scardCommand},
	{Name: "SDIFF", Arity: -2, Flags: ReadOnly, Keys: allKeys, Group: "set", Since: "1.0.0",
		Summary: "Lists the members that only the first of the sets has.",
		Syntax:  "key [key ...]", Cost: "O(N) for N members across the operands", Run: setOperation(difference)},
	{Name: "SDIFFSTORE", Arity: -3, Flags: Write | DenyOOM | LongValue, Keys: allKeys, KeyFlags: "OW update, RO access", Group: "set", Since: "1.0.0",
		Summary: "Replaces a key with the result of SDIFF, and returns its size.",
		Syntax:  "destination key [key ...]", Cost: "O(N) for N members across the operands", Run: setStore("sdiffstore", difference)},
	{Name: "SINTER", Arity: -2, Flags: ReadOnly | Partial, Keys: allKeys, Group: "set", Since: "1.0.0",
		Summary: "Lists the members that all of the sets have in common.",
		Syntax:  "key [key ...]", Cost: "O(K*N) at most, for K operands of which the smallest has N members", Run: setOperation(intersection)},
	{Name: "SINTERCARD", Arity: -3, Flags: ReadOnly | ChecksReply | Partial, Keys: countedKey, Group: "set", Since: "7.0.0",
		Summary: "Counts the members that SINTER would list, up to an optional limit.",
		Syntax:  "numkeys key [key ...] [LIMIT limit]", Cost: "O(K*N) at most, for K operands of which the smallest has N members", Run: sintercardCommand},
	{Name: "SINTERSTORE", Arity: -3, Flags: Write | DenyOOM | LongValue | Partial, Keys: allKeys, KeyFlags: "RW update, RO access", Group: "set", Since: "1.0.0",
		Summary: "Replaces a key with the result of SINTER, and returns its size.",
		Syntax:  "destination key [key ...]", Cost: "O(K*N) at most, for K operands of which the smallest has N members", Run: setStore("sinterstore", intersection)},
	{Name: "SISMEMBER", Arity: 3, Flags: ReadOnly | Fast, Keys: firstKey, KeyFlags: "RO", Group: "set", Since: "1.0.0",
		Summary: "Checks whether a member is in a set.", Syntax: "key member", Cost: "O(1)", Run: sismemberCommand},
	{Name: "SMEMBERS", Arity: 2, Flags: ReadOnly, Keys: firstKey, Group: "set", Since: "1.0.0",
		Summary: "Reads a whole set.", Syntax: "key", Cost: "O(N) for N members", Run: setOperation(union)},
	{Name: "SMISMEMBER", Arity: -3, Flags: ReadOnly | Fast, Keys: firstKey, Group: "set", Since: "6.2.0",
		Summary: "Checks which of several members are in a set.", Syntax: "key member [member ...]", Cost: "O(N) for N arguments", Run: smismemberCommand},
	{Name: "SMOVE", Arity: 4, Flags: Write | Fast, Keys: twoKeys, KeyFlags: "RW access delete, RW insert", Group: "set", Since: "1.0.0",
		Summary: "Takes a member out of the source set and adds it to the destination, atomically.", Syntax: "source destination member", Cost: "O(1)", Run: smoveCommand},
	{Name: "SPOP", Arity: -2, Flags: Write | Fast | LongReply, Keys: firstKey, KeyFlags: "RW access delete", Group: "set", Since: "1.0.0",
		Summary: "Takes members out of a set at random and returns them: one, or up to a count.",
		Syntax:  "key [count]", Cost: "O(log N) for each of the members taken", Run: spopCommand},
	{Name: "SRANDMEMBER", Arity: -2, Flags: ReadOnly | Partial, Keys: firstKey, Group: "set", Since: "1.0.0",
		Summary: "Samples a set without changing it; a negative count allows repeats.",
		Syntax:  "key [count]", Cost: "O(log N) for each of the members returned", Run: srandmemberCommand},
	{Name: "SREM", Arity: -3, Flags: Write | Fast, Keys: firstKey, KeyFlags: "RW delete", Group: "set", Since: "1.0.0",
		Summary: "Takes the named members out of a set, and returns how many it had.", Syntax: "key member [member ...]", Cost: "O(N) for N arguments", Run: sremCommand},
	{Name: "SSCAN", Arity: -3, Flags: ReadOnly | Partial | ChecksReply, Keys: firstKey, Group: "set", Since: "2.8.0",
		Summary: "Reads the next page of a set, and returns it with the cursor to continue from.",
		Syntax:  "key cursor [MATCH pattern] [COUNT count]", Cost: "O(1) for each call", Run: sscanCommand},
	{Name: "SUNION", Arity: -2, Flags: ReadOnly, Keys: allKeys, Group: "set", Since: "1.0.0",
		Summary: "Lists the members that occur in any of the sets.", Syntax: "key [key ...]", Cost: "O(N) for N members across the operands", Run: setOperation(union)},
	{Name: "SUNIONSTORE", Arity: -3, Flags: Write | DenyOOM | LongValue, Keys: allKeys, KeyFlags: "OW update, RO access", Group: "set", Since: "1.0.0",
		Summary: "Replaces a key with the result of SUNION, and returns its size.",
		Syntax:  "destination key [key ...]", Cost: "O(N) for N members across the operands", Run: setStore("sunionstore", union)},
}

func saddCommand(tx *Tx, args [][]byte) (Reply, error) {
	s, err := getOrCreate(tx, args[1], newSet)
	if err != nil {
		return nil, err
	}
	added := 0
	for _, m := range args[2:] {
		if s.addMember(tx, m) {
			added++
		}
	}
	if added > 0 {
		tx.changed(setEvent, "sadd", args[1])
	}
	return Int(int64(added)), nil
}

// addMember adds m like set.add, and counts the search and any conversion of the set's form towards the command's work
// limit.
func (s *set) addMember(tx *Tx, m []byte) bool {
	before := s.shape()
	added := s.add(m)
	tx.chargeChange(before, s.shape())
	return added
}

// removeMember removes m like set.remove, and counts the effort towards the command's work limit. From cluster version
// 4 on, it also narrows a set of integers to the width that the remaining members need. Otherwise a node that has
// restored the set from a snapshot would count less memory than the other nodes, and evict different keys.
func (s *set) removeMember(tx *Tx, m []byte) bool {
	before := s.shape()
	removed := s.remove(m)
	tx.chargeChange(before, s.shape())
	if tx.since(narrowedIntsets) {
		s.ints.Narrow()
	}
	return removed
}

func sremCommand(tx *Tx, args [][]byte) (Reply, error) {
	s, ok, err := get[*set](tx, args[1])
	if err != nil || !ok {
		return Int(0), err
	}
	has := func(m []byte) bool {
		tx.chargeSearch(s.shape())
		return s.has(m)
	}
	if !slices.ContainsFunc(args[2:], has) {
		return Int(0), nil
	}
	s, _, _ = edit[*set](tx, args[1])
	removed := 0
	for _, m := range args[2:] {
		if s.removeMember(tx, m) {
			removed++
		}
	}
	tx.changed(setEvent, "srem", args[1])
	tx.deleteIfEmpty(args[1], s.n)
	return Int(int64(removed)), nil
}

func scardCommand(tx *Tx, args [][]byte) (Reply, error) {
	s, ok, err := get[*set](tx, args[1])
	if err != nil || !ok {
		return Int(0), err
	}
	return Int(int64(s.n)), nil
}

func sismemberCommand(tx *Tx, args [][]byte) (Reply, error) {
	s, ok, err := get[*set](tx, args[1])
	if err != nil || !ok {
		return Int(0), err
	}
	return Bool(s.has(args[2])), nil
}

func smismemberCommand(tx *Tx, args [][]byte) (Reply, error) {
	s, ok, err := get[*set](tx, args[1])
	if err != nil {
		return nil, err
	}
	var b Builder
	b.Array(len(args) - 2)
	for _, m := range args[2:] {
		b.Append(Bool(ok && s.has(m)))
	}
	return b.Reply(), nil
}

func smoveCommand(tx *Tx, args [][]byte) (Reply, error) {
	source, ok, err := get[*set](tx, args[1])
	if err != nil || !ok {
		return Int(0), err
	}
	if _, _, err := get[*set](tx, args[2]); err != nil {
		return nil, err
	}
	if !source.has(args[3]) {
		return Int(0), nil
	}
	if string(args[1]) == string(args[2]) {
		return Int(1), nil
	}
	if tx.m.room() < 0 && !tx.exists(args[2]) {
		// SMOVE is allowed when memory is full, but must not create a key then, which takes much more memory than a
		// member.
		return nil, errOOM
	}
	source, _, _ = edit[*set](tx, args[1])
	source.removeMember(tx, args[3])
	tx.changed(setEvent, "srem", args[1])
	tx.deleteIfEmpty(args[1], source.n)
	target, _ := getOrCreate(tx, args[2], newSet)
	if target.addMember(tx, args[3]) {
		tx.changed(setEvent, "sadd", args[2])
	}
	return Int(1), nil
}

func spopCommand(tx *Tx, args [][]byte) (Reply, error) {
	if len(args) > 3 {
		return nil, ErrSyntax
	}
	count, err := optionalCount(args)
	if err != nil {
		return nil, err
	}
	_, ok, err := get[*set](tx, args[1])
	switch {
	case err != nil:
		return nil, err
	case !ok && count < 0:
		return Nil, nil
	case !ok || count == 0:
		return emptySet, nil
	}
	s, _, _ := edit[*set](tx, args[1])
	var b Builder
	n := 1
	if count >= 0 {
		n = int(min(count, int64(s.n)))
		tx.visits(3 * n)
		b.Set(n)
	}
	for range n {
		m := s.at(tx.Rand().IntN(s.n))
		s.removeMember(tx, m)
		b.Bulk(m)
	}
	tx.changed(setEvent, "spop", args[1])
	tx.deleteIfEmpty(args[1], s.n)
	return b.Reply(), nil
}

var emptySet = Reply("~0\r\n")

func srandmemberCommand(tx *Tx, args [][]byte) (Reply, error) {
	if len(args) > 3 {
		return nil, ErrSyntax
	}
	count, single := int64(1), len(args) == 2
	if !single {
		var err error
		count, err = randomCountArg(args[2])
		if err != nil {
			return nil, err
		}
	}
	s, ok, err := get[*set](tx, args[1])
	switch {
	case err != nil:
		return nil, err
	case !ok && single:
		return Nil, nil
	case !ok:
		return EmptyArray, nil
	case single:
		return Bulk(s.at(tx.Rand().IntN(s.n))), nil
	}
	var b Builder
	indexes := tx.randomIndexes(s.n, count)
	b.Array(len(indexes))
	for _, i := range indexes {
		b.Bulk(s.at(i))
	}
	return b.Reply(), nil
}

func sscanCommand(tx *Tx, args [][]byte) (Reply, error) {
	if _, err := cursorArg(args[2]); err != nil {
		return nil, err
	}
	s, ok, err := get[*set](tx, args[1])
	if err != nil {
		return nil, err
	}
	if !ok { // as in Redis, the options are not validated if the key is missing
		return scanReply(0, 0, nil), nil
	}
	o, err := parseScan(args[1:])
	if err == nil && o.kind != nil {
		err = ErrSyntax
	}
	if err != nil {
		return nil, err
	}
	var found Builder
	count, next := 0, uint64(0)
	visit := func(m []byte) bool {
		if o.pattern == nil || tx.match(o.pattern, m) {
			count++
			found.Bulk(m)
			tx.checkReply(&found)
		}
		return true
	}
	if s.form != treeForm {
		tx.supplement(elementWork * s.n)
		s.each(visit)
	} else {
		tx.visits(min(o.count, s.n))
		next = scanTree(s.tree, o.cursor, o.count, func(m member) { visit([]byte(m.s)) })
	}
	return scanReply(next, count, found.Reply()), nil
}
