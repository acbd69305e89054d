package compat

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"holdfast/fsm"
)

// These are the reasons for an invalidation. docs/reference/limits.md explains those that Redis does not have.
const (
	asInRedis     = "as in Redis"
	afterFlush    = "a flush, SWAPDB or a server that lags"
	afterSwitch   = "CLIENT TRACKING ON in a transaction"
	declaredKey   = "a key that a script declares"
	malformedRead = "an XREAD, which may be malformed"
	amongWrites   = "a read between writes, or with NOLOOP before one"
	afterBlocking = "a blocking command"
	besideScript  = "BCAST NOLOOP and a write beside a script"
)

// exemptions has the reasons for which one connection may hear of more keys than its twin at Redis.
type exemptions struct {
	now     map[string]string // for the present step, by key
	tracked map[string]string // for the keys that Holdfast alone may be tracking
	renewed []string          // those of them that the present step has read
	hidden  bool              // NOLOOP hides the changes of the present step
}

func (e *exemptions) track(key, reason string) {
	e.tracked[key] = reason
	e.renewed = append(e.renewed, key)
}

// endStep takes the keys that have changed. Nobody tracks them any more, unless the step has read them again.
func (e *exemptions) endStep(changed map[string]bool) {
	maps.DeleteFunc(e.tracked, func(key, _ string) bool {
		return changed[allKeys] || changed[key] && !slices.Contains(e.renewed, key)
	})
	*e = exemptions{now: map[string]string{}, tracked: e.tracked}
}

// keyedCall is a command for the keyspace.
type keyedCall struct {
	*fsm.Command
	args [][]byte
	keys []string
}

func (c keyedCall) writes() bool   { return c.Writes(c.args) }
func (c keyedCall) isScript() bool { return c.Group == "scripting" }

func keyedCalls(commands [][]string) (calls []keyedCall) {
	for _, words := range commands {
		var c keyedCall
		for _, word := range words {
			c.args = append(c.args, []byte(word))
		}
		var err error
		c.Command, err = fsm.Lookup(c.args)
		if err == nil && c.Accepts(len(words)) {
			c.KeysIn(c.args, func(key []byte, _ fsm.KeyRange) { c.keys = append(c.keys, string(key)) })
			calls = append(calls, c)
		}
	}
	return calls
}

// exempt notes what a pipeline may cause that a connection has just run.
func (r *trackingRound) exempt(who int, commands [][]string) {
	e, calls, words := &r.exemptions[who], keyedCalls(commands), slices.Concat(commands...)
	if len(calls) == 0 {
		return
	}
	mode := fmt.Sprint(r.redis.conns[who].do("CLIENT TRACKINGINFO"))
	e.hidden = strings.Contains(mode, "noloop")
	multi := slices.Contains(words, "MULTI")
	for i, c := range calls {
		followsWrite := slices.ContainsFunc(calls[:i+1], keyedCall.writes)
		precedesWrite := multi || slices.ContainsFunc(calls[i:], keyedCall.writes)
		for _, key := range c.keys {
			switch {
			case c.Name == "XREAD":
				e.track(key, malformedRead)
			case multi && slices.Contains(words, "TRACKING"):
				e.now[key], e.now[allKeys] = afterSwitch, afterSwitch
				e.track(key, afterSwitch)
			case e.hidden && c.MayWait(c.args):
				e.now[key] = afterBlocking
			case e.hidden && c.writes() && strings.Contains(mode, "bcast") && slices.ContainsFunc(calls, keyedCall.isScript):
				e.now[key] = besideScript
			case c.isScript():
				e.track(key, declaredKey)
			case c.Flags&fsm.ReadOnly != 0 && precedesWrite && (followsWrite || e.hidden):
				e.track(key, amongWrites)
			}
		}
	}
}

// reasonFor returns why a connection may hear of a key although its twin does not, or "".
func (r *trackingRound) reasonFor(who int, key string) string {
	if r.ours.flushed {
		return afterFlush
	}
	sources := r.exemptions[who : who+1]
	if trackers <= who && who < observer {
		sources = r.exemptions[:trackers]
	}
	reasons := map[string]string{}
	for _, e := range sources {
		if !e.hidden {
			maps.Copy(reasons, e.tracked)
		}
		maps.Copy(reasons, e.now)
	}
	if key == brokenRedirect && len(reasons) > 0 { // it stands for any key
		key = slices.Min(slices.Collect(maps.Keys(reasons)))
	}
	return reasons[key]
}
