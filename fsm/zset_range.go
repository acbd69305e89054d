package fsm

import (
	"iter"
	"strings"
)

var (
	errScoreBounds = NewError("ERR", "min or max is not a float")
	errLexBounds   = NewError("ERR", "min or max not valid string range item")
	errLimit       = NewError("ERR", "syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX")
	errLexScores   = NewError("ERR", "syntax error, WITHSCORES not supported in combination with BYLEX")
)

// rangeBy says whether the bounds of a sorted-set range are ranks, scores or members.
type rangeBy byte

const (
	byRank rangeBy = iota
	byScore
	byLex // lexicographically by member, which assumes that all scores are equal
)

// interval is a range of a sorted set, given either by ranks or by two predicates on the members.
type interval struct {
	start, stop int64 // inclusive ranks, negative ones counting from the end; used only if below is nil

	below func(scored) bool // true for the members before the interval; nil for a range of ranks
	upTo  func(scored) bool // true for the members before or in the interval
}

// parseInterval reads the bounds of an interval.
func parseInterval(by rangeBy, low, high []byte) (interval, error) {
	switch by {
	case byScore:
		return scoreInterval(low, high)
	case byLex:
		return lexInterval(low, high)
	}
	start, stop, err := rangeArgs(low, high)
	return interval{start: start, stop: stop}, err
}

// scoreInterval parses the bounds of a score range, such as "1.5", "(1.5" and "+inf".
func scoreInterval(low, high []byte) (interval, error) {
	from, fromOpen, ok1 := scoreBound(low)
	to, toOpen, ok2 := scoreBound(high)
	if !ok1 || !ok2 {
		return interval{}, errScoreBounds
	}
	return interval{
		below: func(e scored) bool { return e.score < from || fromOpen && e.score == from },
		upTo:  func(e scored) bool { return e.score < to || !toOpen && e.score == to },
	}, nil
}

// scoreBound parses one bound of a score range; open reports the prefix "(", which excludes the bound. Like C's strtod,
// it skips leading blanks and stops at a zero byte. An empty string is 0.
func scoreBound(arg []byte) (score float64, open, ok bool) {
	s, _, _ := strings.Cut(string(arg), "\x00")
	s, open = strings.CutPrefix(s, "(")
	if s == "" {
		return 0, open, true
	}
	score, ok = strtod(strings.TrimLeft(s, " \t\n\v\f\r"))
	return score, open, ok
}

// lexInterval parses the bounds of a lexicographical range, such as "[a", "(a", "-" and "+".
func lexInterval(low, high []byte) (interval, error) {
	from, fromOpen, ok1 := lexBound(low)
	to, toOpen, ok2 := lexBound(high)
	if !ok1 || !ok2 {
		return interval{}, errLexBounds
	}
	return interval{
		below: func(e scored) bool { return from.above(e) || fromOpen && from.is(e) },
		upTo:  func(e scored) bool { return !(to.below(e) || toOpen && to.is(e)) },
	}, nil
}

// lexEnd is one bound of a lexicographical range: a member, or a point before or after all members.
type lexEnd struct {
	member string
	beyond int // -1 for "-" (before all members), 1 for "+" (after all members), 0 if member is the bound
}

func (b lexEnd) above(e scored) bool { return b.beyond > 0 || b.beyond == 0 && e.member < b.member }
func (b lexEnd) below(e scored) bool { return b.beyond < 0 || b.beyond == 0 && e.member > b.member }
func (b lexEnd) is(e scored) bool    { return b.beyond == 0 && e.member == b.member }

func lexBound(arg []byte) (end lexEnd, open, ok bool) {
	switch s := string(arg); {
	case s == "-":
		return lexEnd{beyond: -1}, false, true
	case s == "+":
		return lexEnd{beyond: 1}, false, true
	case s != "" && (s[0] == '[' || s[0] == '('):
		return lexEnd{member: s[1:]}, s[0] == '(', true
	}
	return lexEnd{}, false, false
}

// span returns the ranks of an interval: from first up to but not including end.
func (z *zset) span(i interval) (first, end int) {
	if i.below != nil {
		first = z.search(i.below)
		return first, max(first, z.search(i.upTo))
	}
	first, last := clip(i.start, i.stop, z.len())
	return first, last + 1
}

// rangeQuery is a parsed command line of ZRANGE or a similar command.
type rangeQuery struct {
	interval
	reverse       bool
	withScores    bool
	offset, limit int64 // arguments of LIMIT; a negative limit means no limit
}

// parseRangeQuery parses the arguments after the key of ZRANGE or a similar command: both bounds and the options. The
// parameters by and reverse give the kind of range and the direction that the command's name implies. If general is
// set, as for ZRANGE, the options BYSCORE, BYLEX and REV may override them. If store is set, WITHSCORES is refused.
func parseRangeQuery(args [][]byte, by rangeBy, reverse, general, store bool) (s rangeQuery, err error) {
	s.limit, s.reverse = -1, reverse
	open := general && by == byRank
	for i := 2; i < len(args); i++ {
		switch {
		case !store && is(args[i], "WITHSCORES"):
			s.withScores = true
		case is(args[i], "LIMIT") && i+2 < len(args):
			s.offset, err = intArg(args[i+1])
			if err != nil {
				return s, err
			}
			s.limit, err = intArg(args[i+2])
			if err != nil {
				return s, err
			}
			i += 2
		case general && !s.reverse && is(args[i], "REV"):
			s.reverse = true
		case open && is(args[i], "BYSCORE"):
			by, open = byScore, false
		case open && is(args[i], "BYLEX"):
			by, open = byLex, false
		default:
			return s, ErrSyntax
		}
	}
	switch {
	case by == byRank && s.limit != -1:
		return s, errLimit
	case by == byLex && s.withScores:
		return s, errLexScores
	}
	low, high := args[0], args[1]
	if s.reverse && by != byRank {
		low, high = high, low
	}
	s.interval, err = parseInterval(by, low, high)
	return s, err
}

// ranks returns the half-open range of ascending ranks that a query selects, after applying its LIMIT.
func (z *zset) ranks(s rangeQuery) (first, end int) {
	first, end = z.span(s.interval)
	if s.below == nil {
		if s.reverse { // a reversed query counts its ranks from the highest score
			return z.len() - end, z.len() - first
		}
		return first, end
	}
	n := int64(end - first)
	if s.offset < 0 || s.offset >= n {
		return 0, 0
	}
	left := n - s.offset
	if s.limit >= 0 {
		left = min(left, s.limit)
	}
	if s.reverse {
		end -= int(s.offset)
		return end - int(left), end
	}
	first += int(s.offset)
	return first, first + int(left)
}

// membersReply returns an array reply of the n members in items, with their scores if withScores is set.
func (tx *Tx) membersReply(items iter.Seq[scored], n int, withScores bool) Reply {
	var b Builder
	if withScores {
		b.Pairs(n)
	} else {
		b.Array(n)
	}
	for e := range items {
		b.BulkString(e.member)
		if withScores {
			b.Double(e.score)
		}
		tx.checkReply(&b)
	}
	return b.Reply()
}

// rangeCommand returns the handler of ZRANGE, or of an older, more specific command such as ZREVRANGEBYSCORE. The
// parameters are passed to parseRangeQuery.
func rangeCommand(by rangeBy, reverse, general bool) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		s, err := parseRangeQuery(args[2:], by, reverse, general, false)
		if err != nil {
			return nil, err
		}
		z, ok, err := get[*zset](tx, args[1])
		if err != nil || !ok {
			return EmptyArray, err
		}
		first, end := z.ranks(s)
		tx.visits(end - first)
		return tx.membersReply(z.walk(first, end, s.reverse), end-first, s.withScores), nil
	}
}

func zrangestoreCommand(tx *Tx, args [][]byte) (Reply, error) {
	s, err := parseRangeQuery(args[3:], byRank, false, true, true)
	if err != nil {
		return nil, err
	}
	var items []scored
	z, ok, err := get[*zset](tx, args[2])
	if err != nil {
		return nil, err
	}
	if ok {
		first, end := z.ranks(s)
		tx.visits(3 * (end - first))
		items = z.slice(first, end)
	}
	return storeZset(tx, args[1], items, "zrangestore"), nil
}

// storeZset replaces the value at a key with a sorted set of items, emits the given keyspace event, and replies with
// the number of items. If items is empty, it deletes the key. items must not have a member twice.
func storeZset(tx *Tx, key []byte, items []scored, event string) Reply {
	if len(items) == 0 {
		tx.delAndNotify(key)
		return Int(0)
	}
	for i := range items {
		items[i].member = strings.Clone(items[i].member) // a substring would keep a larger string in memory
	}
	tx.chargeNewSet(len(items))
	z, err := newZsetFrom(items)
	if err != nil {
		panic("fsm: " + err.Error())
	}
	tx.put(key, z, 0)
	tx.changed(zsetEvent, event, key)
	return Int(int64(len(items)))
}

// countCommand returns the handler of ZCOUNT or ZLEXCOUNT.
func countCommand(by rangeBy) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		i, err := parseInterval(by, args[2], args[3])
		if err != nil {
			return nil, err
		}
		z, ok, err := get[*zset](tx, args[1])
		if err != nil || !ok {
			return Int(0), err
		}
		first, end := z.span(i)
		return Int(int64(end - first)), nil
	}
}

// removeRangeCommand returns the handler of ZREMRANGEBYRANK, ZREMRANGEBYSCORE or
// ZREMRANGEBYLEX.
func removeRangeCommand(by rangeBy, event string) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		i, err := parseInterval(by, args[2], args[3])
		if err != nil {
			return nil, err
		}
		z, ok, err := get[*zset](tx, args[1])
		if err != nil || !ok {
			return Int(0), err
		}
		first, end := z.span(i)
		removeRange(tx, args[1], first, end, event)
		return Int(int64(end - first)), nil
	}
}

// removeRange removes the members with ranks from first up to but not including end from the
// sorted set at a key.
func removeRange(tx *Tx, key []byte, first, end int, event string) {
	if first == end {
		return
	}
	tx.visits(3 * (end - first))
	z, _, _ := edit[*zset](tx, key)
	left := z.len() - (end - first)
	if left > 0 {
		before := z.shape()
		z.removeRange(first, end)
		tx.chargeChange(before, z.shape())
	}
	tx.changed(zsetEvent, event, key)
	tx.deleteIfEmpty(key, left)
}
