package fsm

import (
	"strings"

	"math"
	"strconv"
)

var zsetCommands = []Command{
	{Name: "ZADD", Arity: -4, Flags: Write | DenyOOM | Fast, Keys: firstKey, Group: "sorted-set", Since: "1.2.0",
		Summary: "Gives members their scores in a sorted set, inserting those that are new.", Syntax: "key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...]",
		Cost: "O(M*log(N)) to add M members to N", Run: zaddCommand},
	{Name: "ZCARD", Arity: 2, Flags: ReadOnly | Fast, Keys: firstKey, KeyFlags: "RO", Group: "sorted-set", Since: "1.2.0",
		Summary: "Counts a sorted set's members; a missing key has 0.", Syntax: "key",
		Cost: "O(1)", Run: zcardCommand},
	{Name: "ZCOUNT", Arity: 4, Flags: ReadOnly | Fast, Keys: firstKey, Group: "sorted-set", Since: "2.0.0",
		Summary: "Counts the members whose scores are in a range.", Syntax: "key min max",
		Cost: "O(log(N)) for N members", Run: countCommand(byScore)},
	{Name: "ZDIFF", Arity: -3, Flags: ReadOnly, Keys: countedKey, Group: "sorted-set", Since: "6.2.0",
		Summary: "Lists the members that only the first of the sorted sets has.", Syntax: "numkeys key [key ...] [WITHSCORES]",
		Cost: "O(N+M*log(M)) for N members across the operands, and M results", Run: algebraCommand(combination.diff, takesWithScores)},
	{Name: "ZDIFFSTORE", Arity: -4, Flags: Write | DenyOOM | LongValue, Keys: storedKeys, KeyFlags: "OW update, RO access", Group: "sorted-set", Since: "6.2.0",
		Summary: "Replaces a key with the result of ZDIFF, and returns its size.", Syntax: "destination numkeys key [key ...]",
		Cost: "O(N+M*log(M)) for N members across the operands, and M results", Run: algebraStoreCommand(combination.diff, 0, "zdiffstore")},
	{Name: "ZINCRBY", Arity: 4, Flags: Write | DenyOOM | Fast, Keys: firstKey, KeyFlags: "RW access update", Group: "sorted-set", Since: "1.2.0",
		Summary: "Adds a number to a member's score and returns the result. A missing member counts as 0.", Syntax: "key increment member",
		Cost: "O(log(N)) for N members", Run: zaddCommand},
	{Name: "ZINTER", Arity: -3, Flags: ReadOnly | Partial, Keys: countedKey, Group: "sorted-set", Since: "6.2.0",
		Summary: "Lists the members that all of the sorted sets have in common, ordered by their aggregated scores.",
		Syntax:  "numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX>] [WITHSCORES]",
		Cost:    "O(K*N+M*log(M)) for K operands of which the smallest has N members, and M results", Run: algebraCommand(interMembers, takesWeights|takesWithScores)},
	{Name: "ZINTERCARD", Arity: -3, Flags: ReadOnly | ChecksReply | Partial, Keys: countedKey, Group: "sorted-set", Since: "7.0.0",
		Summary: "Counts the members that ZINTER would list, up to an optional limit.", Syntax: "numkeys key [key ...] [LIMIT limit]",
		Cost: "O(K*N) at most, for K operands of which the smallest has N members", Run: zintercardCommand},
	{Name: "ZINTERSTORE", Arity: -4, Flags: Write | DenyOOM | LongValue | Partial, Keys: storedKeys, KeyFlags: "OW update, RO access", Group: "sorted-set", Since: "2.0.0",
		Summary: "Replaces a key with the result of ZINTER, and returns its size.",
		Syntax:  "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX>]",
		Cost:    "O(K*N+M*log(M)) for K operands of which the smallest has N members, and M results", Run: algebraStoreCommand(interMembers, takesWeights, "zinterstore")},
	{Name: "ZLEXCOUNT", Arity: 4, Flags: ReadOnly | Fast, Keys: firstKey, Group: "sorted-set", Since: "2.8.9",
		Summary: "Counts the members that ZRANGEBYLEX would list.", Syntax: "key min max",
		Cost: "O(log(N)) for N members", Run: countCommand(byLex)},
	{Name: "ZMPOP", Arity: -4, Flags: Write | Partial | LongReply, Keys: countedKey, KeyFlags: "RW access delete", Group: "sorted-set", Since: "7.0.0",
		Summary: "Removes and returns members from the first non-empty sorted set.", Syntax: "numkeys key [key ...] <MIN | MAX> [COUNT count]",
		Cost: "O(K+M*log(N)) to pop M of N members, with K keys", Run: zmpopCommand},
	{Name: "ZMSCORE", Arity: -3, Flags: ReadOnly | Fast, Keys: firstKey, Group: "sorted-set", Since: "6.2.0",
		Summary: "Looks up several members' scores, with nil for each missing one.", Syntax: "key member [member ...]",
		Cost: "O(N) for N arguments", Run: zmscoreCommand},
	{Name: "ZPOPMAX", Arity: -2, Flags: Write | Fast | LongReply, Keys: firstKey, KeyFlags: "RW access delete", Group: "sorted-set", Since: "5.0.0",
		Summary: "Pops from the high end of a sorted set: one member, or up to a count.", Syntax: "key [count]",
		Cost: "O(M*log(N)) to pop M of N members", Run: zpopCommand(true)},
	{Name: "ZPOPMIN", Arity: -2, Flags: Write | Fast | LongReply, Keys: firstKey, KeyFlags: "RW access delete", Group: "sorted-set", Since: "5.0.0",
		Summary: "Pops from the low end of a sorted set: one member, or up to a count.", Syntax: "key [count]",
		Cost: "O(M*log(N)) to pop M of N members", Run: zpopCommand(false)},
	{Name: "ZRANDMEMBER", Arity: -2, Flags: ReadOnly | Partial, Keys: firstKey, Group: "sorted-set", Since: "6.2.0",
		Summary: "Samples a sorted set without changing it; a negative count allows repeats.", Syntax: "key [count [WITHSCORES]]",
		Cost: "O(N) for N members returned", Run: zrandmemberCommand},
	{Name: "ZRANGE", Arity: -4, Flags: ReadOnly | Partial | ChecksReply, Keys: firstKey, Group: "sorted-set", Since: "1.2.0",
		Summary: "Returns the members in a range of ranks, scores or members.", Syntax: "key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]",
		Cost: "O(log(N)+M) to read M of N members", Run: rangeCommand(byRank, false, true)},
	{Name: "ZRANGEBYLEX", Arity: -4, Flags: ReadOnly | Partial | ChecksReply, Keys: firstKey, Group: "sorted-set", Since: "2.8.9",
		Summary: "Lists the members that sort bytewise between two bounds. All scores should be equal.", Syntax: "key min max [LIMIT offset count]",
		Cost: "O(log(N)+M) to read M of N members", Run: rangeCommand(byLex, false, false)},
	{Name: "ZRANGEBYSCORE", Arity: -4, Flags: ReadOnly | Partial | ChecksReply, Keys: firstKey, Group: "sorted-set", Since: "1.0.5",
		Summary: "Returns the members whose scores are in a range.", Syntax: "key min max [WITHSCORES] [LIMIT offset count]",
		Cost: "O(log(N)+M) to read M of N members", Run: rangeCommand(byScore, false, false)},
	{Name: "ZRANGESTORE", Arity: -5, Flags: Write | DenyOOM | Partial | LongValue, Keys: twoKeys, KeyFlags: "OW update, RO access", Group: "sorted-set", Since: "6.2.0",
		Summary: "Stores the members in a range of ranks, scores or members.", Syntax: "dst src min max [BYSCORE | BYLEX] [REV] [LIMIT offset count]",
		Cost: "O(log(N)+M) to store M of N members", Run: zrangestoreCommand},
	{Name: "ZRANK", Arity: -3, Flags: ReadOnly | Fast, Keys: firstKey, Group: "sorted-set", Since: "2.0.0", OptionsVersion: rankVersion,
		Summary: "Returns the rank of a member, by ascending score.", Syntax: "key member [WITHSCORE]",
		Cost: "O(log(N))", Run: rankCommand(false)},
	{Name: "ZREM", Arity: -3, Flags: Write | Fast, Keys: firstKey, KeyFlags: "RW delete", Group: "sorted-set", Since: "1.2.0",
		Summary: "Takes the named members out of a sorted set, and returns how many it had.", Syntax: "key member [member ...]",
		Cost: "O(M*log(N)) to delete M of N members", Run: zremCommand},
	{Name: "ZREMRANGEBYLEX", Arity: 4, Flags: Write | Partial, Keys: firstKey, KeyFlags: "RW delete", Group: "sorted-set", Since: "2.8.9",
		Summary: "Deletes what ZRANGEBYLEX would list, and returns how many members that was.", Syntax: "key min max",
		Cost: "O(log(N)+M) to delete M of N members", Run: removeRangeCommand(byLex, "zremrangebylex")},
	{Name: "ZREMRANGEBYRANK", Arity: 4, Flags: Write | Partial, Keys: firstKey, KeyFlags: "RW delete", Group: "sorted-set", Since: "2.0.0",
		Summary: "Removes the members in a range of ranks.", Syntax: "key start stop",
		Cost: "O(log(N)+M) to delete M of N members", Run: removeRangeCommand(byRank, "zremrangebyrank")},
	{Name: "ZREMRANGEBYSCORE", Arity: 4, Flags: Write | Partial, Keys: firstKey, KeyFlags: "RW delete", Group: "sorted-set", Since: "1.2.0",
		Summary: "Removes the members whose scores are in a range.", Syntax: "key min max",
		Cost: "O(log(N)+M) to delete M of N members", Run: removeRangeCommand(byScore, "zremrangebyscore")},
	{Name: "ZREVRANGE", Arity: -4, Flags: ReadOnly | Partial | ChecksReply, Keys: firstKey, Group: "sorted-set", Since: "1.2.0",
		Summary: "Returns the members in a range of ranks, in descending order.", Syntax: "key start stop [WITHSCORES]",
		Cost: "O(log(N)+M) to read M of N members", Run: rangeCommand(byRank, true, false)},
	{Name: "ZREVRANGEBYLEX", Arity: -4, Flags: ReadOnly | Partial | ChecksReply, Keys: firstKey, Group: "sorted-set", Since: "2.8.9",
		Summary: "Behaves as ZRANGEBYLEX in descending order, with the upper bound first.", Syntax: "key max min [LIMIT offset count]",
		Cost: "O(log(N)+M) to read M of N members", Run: rangeCommand(byLex, true, false)},
	{Name: "ZREVRANGEBYSCORE", Arity: -4, Flags: ReadOnly | Partial | ChecksReply, Keys: firstKey, Group: "sorted-set", Since: "2.2.0",
		Summary: "Returns the members whose scores are in a range, in descending order.", Syntax: "key max min [WITHSCORES] [LIMIT offset count]",
		Cost: "O(log(N)+M) to read M of N members", Run: rangeCommand(byScore, true, false)},
	{Name: "ZREVRANK", Arity: -3, Flags: ReadOnly | Fast, Keys: firstKey, Group: "sorted-set", Since: "2.0.0", OptionsVersion: rankVersion,
		Summary: "Returns the rank of a member, by descending score.", Syntax: "key member [WITHSCORE]",
		Cost: "O(log(N))", Run: rankCommand(true)},
	{Name: "ZSCAN", Arity: -3, Flags: ReadOnly | Partial | ChecksReply, Keys: firstKey, Group: "sorted-set", Since: "2.8.0",
		Summary: "Reads the next page of a sorted set, and returns it with the cursor to continue from.", Syntax: "key cursor [MATCH pattern] [COUNT count]",
		Cost: "O(1) for each call", Run: zscanCommand},
	{Name: "ZSCORE", Arity: 3, Flags: ReadOnly | Fast, Keys: firstKey, Group: "sorted-set", Since: "1.2.0",
		Summary: "Looks up one member's score, or returns nil if it is missing.", Syntax: "key member",
		Cost: "O(1)", Run: zscoreCommand},
	{Name: "ZUNION", Arity: -3, Flags: ReadOnly, Keys: countedKey, Group: "sorted-set", Since: "6.2.0",
		Summary: "Lists the members that occur in any of the sorted sets, ordered by their aggregated scores.",
		Syntax:  "numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX>] [WITHSCORES]",
		Cost:    "O(N+M*log(M)) for N members across the operands, and M results", Run: algebraCommand(combination.union, takesWeights|takesWithScores)},
	{Name: "ZUNIONSTORE", Arity: -4, Flags: Write | DenyOOM | LongValue, Keys: storedKeys, KeyFlags: "OW update, RO access", Group: "sorted-set", Since: "2.0.0",
		Summary: "Replaces a key with the result of ZUNION, and returns its size.",
		Syntax:  "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX>]",
		Cost:    "O(N+M*log(M)) for N members across the operands, and M results", Run: algebraStoreCommand(combination.union, takesWeights, "zunionstore")},
}

// zsetReply passes the sorted set at a key to the callback, and returns the callback's result. If the key does not
// exist, it returns the given fixed Reply instead.
func zsetReply(tx *Tx, key []byte, empty Reply, reply func(*zset) Reply) (Reply, error) {
	z, ok, err := get[*zset](tx, key)
	if err != nil || !ok {
		return empty, err
	}
	return reply(z), nil
}

func zcardCommand(tx *Tx, args [][]byte) (Reply, error) {
	return zsetReply(tx, args[1], Int(0), func(z *zset) Reply { return Int(int64(z.len())) })
}

func zscoreCommand(tx *Tx, args [][]byte) (Reply, error) {
	return zsetReply(tx, args[1], Nil, func(z *zset) Reply {
		if score, there := z.score(string(args[2])); there {
			return Double(score)
		}
		return Nil
	})
}

func zmscoreCommand(tx *Tx, args [][]byte) (Reply, error) {
	return eachScore(tx, args, (*Builder).Double, (*Builder).Nil)
}

// eachScore builds an array reply for a command line "COMMAND key member [member ...]". For each member it calls write
// with the member's score, or calls missing if the sorted set lacks the member.
func eachScore(tx *Tx, args [][]byte, write func(*Builder, float64), missing func(*Builder)) (Reply, error) {
	z, ok, err := get[*zset](tx, args[1])
	if err != nil {
		return nil, err
	}
	if !ok {
		z = newZset()
	}
	var b Builder
	b.Array(len(args) - 2)
	for _, member := range args[2:] {
		if score, there := z.score(string(member)); there {
			write(&b, score)
		} else {
			missing(&b)
		}
	}
	return b.Reply(), nil
}

// rankVersion is the Command.OptionsVersion of ZRANK and ZREVRANK. It returns the first cluster version that has
// WITHSCORE if the command line has an option, and otherwise 0.
func rankVersion(args [][]byte) Version {
	if len(args) > 3 {
		return ranksWithScores // the only option is WITHSCORE
	}
	return 0
}

// rankCommand returns the handler of ZRANK or ZREVRANK.
func rankCommand(reverse bool) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		if !tx.since(rankVersion(args)) {
			// The cluster version lacks WITHSCORE. Only a script's call gets here, because a client's is refused before
			// it runs.
			return nil, errScriptArity
		}
		missing, withScore := Nil, len(args) == 4
		switch {
		case len(args) > 4:
			return nil, ErrArity(strings.ToLower(string(args[0])))
		case withScore && !is(args[3], "WITHSCORE"):
			return nil, ErrSyntax
		case withScore:
			missing = NilArray
		}
		return zsetReply(tx, args[1], missing, func(z *zset) Reply {
			member := string(args[2])
			score, there := z.score(member)
			if !there {
				return missing
			}
			rank := z.rank(scored{score, member})
			if reverse {
				rank = z.len() - 1 - rank
			}
			if !withScore {
				return Int(int64(rank))
			}
			var b Builder
			b.Array(2)
			b.Int(int64(rank))
			b.Double(score)
			return b.Reply()
		})
	}
}

func zremCommand(tx *Tx, args [][]byte) (Reply, error) {
	z, ok, err := edit[*zset](tx, args[1])
	if err != nil || !ok {
		return Int(0), err
	}
	removed := 0
	for _, arg := range args[2:] {
		member := string(arg)
		before := z.shape()
		tx.chargeSearch(before)
		if score, there := z.score(member); there {
			z.remove(member, score)
			tx.chargeChange(before, z.shape())
			removed++
		}
	}
	if removed == 0 {
		return Int(0), nil
	}
	tx.changed(zsetEvent, "zrem", args[1])
	tx.deleteIfEmpty(args[1], z.len())
	return Int(int64(removed)), nil
}

// zscanCommand implements ZSCAN. It visits a large sorted set in the order of the members' hashes: see Tx.scan. As in
// Redis, one call returns all of a packed set.
func zscanCommand(tx *Tx, args [][]byte) (Reply, error) {
	// Check only the cursor here, because Redis looks up the key before it parses the options.
	if _, err := parseScan(args[1:3]); err != nil {
		return nil, err
	}
	z, ok, err := get[*zset](tx, args[1])
	if err != nil || !ok {
		return scanReply(0, 0, nil), err
	}
	o, err := parseScanWith(args[1:], "")
	if err != nil {
		return nil, err
	}
	var found Builder
	count, next := 0, uint64(0)
	visit := func(e scored) {
		if o.pattern == nil || tx.match(o.pattern, []byte(e.member)) {
			count += 2
			found.BulkString(e.member)
			found.BulkString(z.scanScore(e.score))
			tx.checkReply(&found)
		}
	}
	if z.byScore != nil {
		tx.visits(min(o.count, z.len()))
		next = scanTree(z.hashed(), o.cursor, o.count, func(e hashedMember) { visit(e.scored) })
	} else {
		tx.supplement(elementWork * z.len())
		for e := range z.all() {
			visit(e)
		}
	}
	return scanReply(next, count, found.Reply()), nil
}

// scanScore formats a score for ZSCAN. As in Redis, the text depends on the set's form: in a packed set, integer scores
// never have an exponent.
func (z *zset) scanScore(score float64) string {
	if n := int64(score); z.byScore == nil && math.Abs(score) <= 1<<62 && float64(n) == score {
		return strconv.FormatInt(n, 10)
	}
	return FormatDouble(score)
}
