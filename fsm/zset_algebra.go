package fsm

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"
)

// scores is an operand of ZUNION and similar commands: a sorted set, or a set, whose members
// have the score 1.
type scores interface {
	len() int
	score(member string) (score float64, ok bool)
	all() iter.Seq[scored] // iterates over the members in an order that depends only on the content
}

// scoresAt returns the set or sorted set at a key, or nil if there is no key.
func scoresAt(tx *Tx, key []byte) (scores, error) {
	s := tx.lookup(key)
	if s.missing() {
		return nil, nil
	}
	switch v := s.value().(type) {
	case *zset:
		return v, nil
	case *set:
		return unscored{v}, nil
	}
	return nil, ErrWrongType
}

// unscored adapts a plain set to the interface scores, with the score 1 for every member.
type unscored struct{ set *set }

func (u unscored) len() int { return u.set.n }

func (u unscored) score(member string) (float64, bool) {
	if u.set.has([]byte(member)) {
		return 1, true
	}
	return 0, false
}

func (u unscored) all() iter.Seq[scored] {
	return func(yield func(scored) bool) {
		u.set.each(func(m []byte) bool { return yield(scored{1, string(m)}) })
	}
}

// input is an operand of ZUNION or a similar command, with its factor from WEIGHTS.
type input struct {
	scores // nil if the operand's key does not exist
	weight float64
}

func (in input) size() int {
	if in.scores == nil {
		return 0
	}
	return in.len()
}

// weighted returns score times weight. 0 times infinity is 0.
func (in input) weighted(score float64) float64 {
	if product := float64(in.weight * score); !math.IsNaN(product) {
		return product
	}
	return 0
}

// aggregate combines two scores of the same member.
type aggregate func(a, b float64) float64

// sumScores is the aggregate SUM. The sum of opposite infinities is 0 instead of NaN.
func sumScores(a, b float64) float64 {
	if sum := a + b; !math.IsNaN(sum) {
		return sum
	}
	return 0
}

// minScores is the aggregate MIN. Like maxScores, it returns a if both scores are equal, which matters for 0 and -0.
func minScores(a, b float64) float64 {
	if b < a {
		return b
	}
	return a
}

func maxScores(a, b float64) float64 {
	if b > a {
		return b
	}
	return a
}

// combination is a parsed command line of ZUNION, ZINTER or ZDIFF, of their STORE variants, or of ZINTERCARD.
type combination struct {
	tx         *Tx
	inputs     []input
	aggregate  aggregate
	withScores bool
	limit      int64 // LIMIT of ZINTERCARD; 0 for no limit
}

// algebraOptions is a bit set of the options that ZUNION or a similar command accepts.
type algebraOptions uint8

const (
	takesWeights algebraOptions = 1 << iota // the options WEIGHTS and AGGREGATE
	takesWithScores
	takesLimit
)

// parseCombination parses numkeys at args[at], looks up the operands, and then parses the options, of which it accepts
// only the given set. As in Redis, a key of the wrong type is reported before invalid options.
func parseCombination(tx *Tx, args [][]byte, at int, takes algebraOptions) (c combination, err error) {
	n, err := intArg(args[at])
	if err != nil {
		return c, err
	}
	if n < 1 {
		return c, NewError("ERR", fmt.Sprintf("at least 1 input key is needed for '%s' command", strings.ToLower(string(args[0]))))
	}
	rest := args[at+1:]
	if n > int64(len(rest)) {
		return c, ErrSyntax
	}
	for _, key := range rest[:n] {
		v, err := scoresAt(tx, key)
		if err != nil {
			return c, err
		}
		c.inputs = append(c.inputs, input{v, 1})
	}
	c.tx, c.aggregate = tx, sumScores
	for rest = rest[n:]; len(rest) > 0; {
		switch {
		case takes&takesWeights != 0 && len(rest) > int(n) && is(rest[0], "WEIGHTS"):
			for i := range c.inputs {
				var ok bool
				c.inputs[i].weight, ok = parseDouble(rest[1+i])
				if !ok {
					return c, errWeight
				}
			}
			rest = rest[1+n:]
		case takes&takesWeights != 0 && len(rest) > 1 && is(rest[0], "AGGREGATE"):
			c.aggregate, err = parseAggregate(rest[1])
			if err != nil {
				return c, err
			}
			rest = rest[2:]
		case takes&takesWithScores != 0 && is(rest[0], "WITHSCORES"):
			c.withScores = true
			rest = rest[1:]
		case takes&takesLimit != 0 && len(rest) > 1 && is(rest[0], "LIMIT"):
			var ok bool
			c.limit, ok = ParseInt(rest[1])
			if !ok || c.limit < 0 {
				return c, errNegativeLimit
			}
			rest = rest[2:]
		default:
			return c, ErrSyntax
		}
	}
	return c, nil
}

var (
	errWeight        = NewError("ERR", "weight value is not a float")
	errNegativeLimit = NewError("ERR", "LIMIT can't be negative")
)

func parseAggregate(arg []byte) (aggregate, error) {
	switch {
	case is(arg, "SUM"):
		return sumScores, nil
	case is(arg, "MIN"):
		return minScores, nil
	case is(arg, "MAX"):
		return maxScores, nil
	}
	return nil, ErrSyntax
}

// bySize sorts the operands by ascending size, as Redis does, and returns them. The order matters because scores are
// added in it, and floating-point sums depend on the order.
func (c combination) bySize() []input {
	slices.SortStableFunc(c.inputs, func(a, b input) int { return cmp.Compare(a.size(), b.size()) })
	return c.inputs
}

// union returns the members that are in any operand, with their weighted and aggregated scores.
func (c combination) union() []scored {
	var items []scored
	at := map[string]int{}
	for _, in := range c.bySize() {
		if in.scores == nil {
			continue
		}
		// Count each member of the operand against the work limit a second time, for collecting and sorting the union.
		// The lookup of the operand's key has counted it once.
		c.tx.visits(in.size())
		for e := range in.all() {
			score := in.weighted(e.score)
			if i, there := at[e.member]; there {
				items[i].score = c.aggregate(items[i].score, score)
				continue
			}
			at[e.member] = len(items)
			items = append(items, scored{score, e.member})
		}
	}
	return items
}

// inter visits the members that all operands have.
func (c combination) inter() iter.Seq[scored] {
	return func(yield func(scored) bool) {
		inputs := c.bySize()
		if inputs[0].scores == nil {
			return
		}
		c.tx.visits((1 + len(inputs)) * inputs[0].size())
		c.chargeSearches(inputs[0].size(), inputs[1:])
	members:
		for e := range inputs[0].all() {
			sum := inputs[0].weighted(e.score)
			for _, in := range inputs[1:] {
				score, there := in.score(e.member)
				if !there {
					continue members
				}
				sum = c.aggregate(sum, float64(in.weight*score)) // unlike in a union, 0 times infinity is passed to the aggregate as NaN
			}
			if !yield(scored{sum, e.member}) {
				return
			}
		}
	}
}

// diff returns the members of the first operand that are in no other operand. It either looks up each of those members
// in the other operands, or collects all members of the other operands first, whichever is less work.
func (c combination) diff() []scored {
	first, others, total := c.inputs[0], c.inputs[1:], 0
	if first.scores == nil {
		return nil
	}
	for _, in := range others {
		total += in.size()
	}
	c.tx.visits(first.size() + total)
	gone := map[string]bool{}
	if total < first.len()*len(others)/2 {
		for _, in := range others {
			if in.scores == nil {
				continue
			}
			for e := range in.all() {
				gone[e.member] = true
			}
		}
		others = nil
	}
	c.chargeSearches(first.size(), others)
	var items []scored
	for e := range first.all() {
		elsewhere := gone[e.member] || slices.ContainsFunc(others, func(in input) bool {
			if in.scores == nil {
				return false
			}
			_, there := in.score(e.member)
			return there
		})
		if !elsewhere {
			items = append(items, e)
		}
	}
	return items
}

// chargeSearches counts against a script's work limit the cost of looking up the given number of members in each of the
// operands.
func (c combination) chargeSearches(members int, operands []input) {
	for _, in := range operands {
		c.tx.chargeScans(members, in.size())
	}
}

// evaluator computes the union, intersection or difference of a combination's operands. The resulting members may be in
// any order.
type evaluator func(combination) []scored

func interMembers(c combination) []scored { return slices.Collect(c.inter()) }

// algebraCommand returns the handler of ZUNION, ZINTER or ZDIFF.
func algebraCommand(evaluate evaluator, takes algebraOptions) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		c, err := parseCombination(tx, args, 1, takes)
		if err != nil {
			return nil, err
		}
		items := evaluate(c)
		slices.SortFunc(items, scored.Compare)
		return tx.membersReply(slices.Values(items), len(items), c.withScores), nil
	}
}

// algebraStoreCommand returns the handler of ZUNIONSTORE, ZINTERSTORE or ZDIFFSTORE.
func algebraStoreCommand(evaluate evaluator, takes algebraOptions, event string) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		c, err := parseCombination(tx, args, 2, takes)
		if err != nil {
			return nil, err
		}
		return storeZset(tx, args[1], evaluate(c), event), nil
	}
}

func zintercardCommand(tx *Tx, args [][]byte) (Reply, error) {
	c, err := parseCombination(tx, args, 1, takesLimit)
	if err != nil {
		return nil, err
	}
	n := int64(0)
	for range c.inter() {
		n++
		if n == c.limit {
			break
		}
	}
	return Int(n), nil
}
