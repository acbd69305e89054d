package fsm

import "math"

var (
	errXXandNX = NewError("ERR", "XX and NX options at the same time are not compatible")
	errGTLTNX  = NewError("ERR", "GT, LT, and/or NX options at the same time are not compatible")
	errIncr    = NewError("ERR", "INCR option supports a single increment-element pair")
	errScore   = NewError("ERR", "resulting score is not a number (NaN)")
)

// zaddOptions are the options of ZADD.
type zaddOptions struct{ nx, xx, gt, lt, ch, incr bool }

// parseZadd parses a command line of ZADD or ZINCRBY into its options and its score-member pairs.
func parseZadd(args [][]byte) (o zaddOptions, items []scored, err error) {
	o.incr = is(args[0], "ZINCRBY")
	i := 2
options:
	for ; i < len(args); i++ {
		switch {
		case is(args[i], "NX"):
			o.nx = true
		case is(args[i], "XX"):
			o.xx = true
		case is(args[i], "GT"):
			o.gt = true
		case is(args[i], "LT"):
			o.lt = true
		case is(args[i], "CH"):
			o.ch = true
		case is(args[i], "INCR"):
			o.incr = true
		default:
			break options
		}
	}
	pairs := args[i:]
	switch {
	case len(pairs) == 0 || len(pairs)%2 != 0:
		return o, nil, ErrSyntax
	case o.nx && o.xx:
		return o, nil, errXXandNX
	case o.gt && o.nx || o.lt && o.nx || o.gt && o.lt:
		return o, nil, errGTLTNX
	case o.incr && len(pairs) > 2:
		return o, nil, errIncr
	}
	items = make([]scored, 0, len(pairs)/2)
	for i := 0; i < len(pairs); i += 2 {
		score, err := doubleArg(pairs[i])
		if err != nil {
			return o, nil, err
		}
		items = append(items, scored{score, string(pairs[i+1])})
	}
	return o, items, nil
}

// newScore returns the score that a member has after ZADD with the given score argument. The boolean argument says
// whether the member exists, and old is its current score if so. The second result is false if NX, XX, GT or LT
// prevents the update.
func (o zaddOptions) newScore(score, old float64, there bool) (float64, bool) {
	if !there {
		return score, !o.xx
	}
	if o.incr {
		score += old
	}
	if o.nx || o.gt && score <= old || o.lt && score >= old {
		return old, false
	}
	return score, true
}

func zaddCommand(tx *Tx, args [][]byte) (Reply, error) {
	o, items, err := parseZadd(args)
	if err != nil {
		return nil, err
	}
	return o.add(tx, args[1], items)
}

// add adds members to the sorted set at a key or updates their scores, as the options allow, and returns ZADD's reply.
func (o zaddOptions) add(tx *Tx, key []byte, items []scored) (Reply, error) {
	z, ok, err := edit[*zset](tx, key)
	switch {
	case err != nil:
		return nil, err
	case !ok && o.xx:
		return o.reply(0, 0, 0, false), nil
	case !ok:
		z, _ = getOrCreate(tx, key, newZset)
	}
	added, updated, last, done := 0, 0, 0.0, false
	for _, e := range items {
		before := z.shape()
		tx.chargeSearch(before)
		old, there := z.score(e.member)
		last, done = o.newScore(e.score, old, there)
		switch {
		case !done:
		case math.IsNaN(last): // NaN arises only with INCR, which has a single member, so nothing has changed yet
			return nil, errScore
		case !there:
			z.add(e.member, last)
			tx.chargeChange(before, z.shape())
			added++
		case last != old:
			tx.chargeSearch(before) // charge a calling script for the work of removing the member at its old score
			tx.chargeSearch(before) // charge a calling script for the work of inserting the member at its new score
			z.move(e.member, old, last)
			updated++
		}
	}
	if added+updated > 0 {
		event := "zadd"
		if o.incr {
			event = "zincr"
		}
		tx.changed(zsetEvent, event, key)
	}
	return o.reply(added, updated, last, done), nil
}

// reply builds ZADD's reply from the numbers of added and updated members. With INCR, last is the member's new score,
// and done is false if a condition prevented the update.
func (o zaddOptions) reply(added, updated int, last float64, done bool) Reply {
	switch {
	case o.incr && done:
		return Double(last)
	case o.incr:
		return Nil
	case o.ch:
		return Int(int64(added + updated))
	}
	return Int(int64(added))
}
