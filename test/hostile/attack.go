// Package hostile has scripts and other commands that try to end, block, fill or divide a cluster, and tests that run
// them on a cluster with other clients. The scripts follow Lua, Redis and its libraries, not the code
// of the nodes.
//
//   - attack.go: what an attack is, and the ways to send one
//   - loops.go, nesting.go, sizes.go, patterns.go, strings.go, tables.go, encoders.go, commands.go,
//     replies.go, differences.go, traces.go, functions.go: the attacks
//   - pipelines.go: attacks without scripts
//   - arena.go: a cluster, its other clients, and what an attack does to them
//   - processors.go: how long other clients may wait on a busy machine
//   - testdata: scripts whose time is compared with that of a plain loop
//   - lua: scripts that look for what other scripts have left behind
package hostile

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"holdfast/test/kit/harness"
)

// attack is a hostile script, or a pipeline.
type attack struct {
	name   string
	size   int                // of loops, strings or whatever the script makes large
	script func(n int) string // the source for a size
	send   way                // default: eval

	// lacks is what scripts of Holdfast do not have. Without it the script fails at any size.
	lacks string
}

const (
	endless  = 1 << 50 // more than anybody can wait for
	harmless = 3       // with this size, every script ends at once and without an error
)

type family struct {
	name    string
	attacks []attack
}

// families are all attacks.
var families = []family{
	{"loops", loops}, {"nesting", nesting}, {"sizes", sizes}, {"patterns", patterns}, {"strings", longStrings}, {"tables", tables},
	{"encoders", encoders}, {"commands", commands}, {"replies", replies}, {"differences", differences}, {"traces", traces},
	{"functions", libraries}, {"pipelines", pipelines},
}

// key is the key that the script may write.
func (a attack) key() string { return "seen:" + a.name }

// try sends the script for some size.
func (a attack) try(c *harness.Conn, size int) (any, error) {
	send := a.send
	if send == nil {
		send = eval
	}
	return send(c, a.script(size), a.key())
}

// lua makes a script from a text that uses the size as n.
func lua(text string) func(int) string {
	return func(n int) string { return fmt.Sprintf("local n = %d\n%s", n, text) }
}

// nested repeats the beginning and the end of something that can be inside itself.
func nested(before, begin, middle, end, after string) func(int) string {
	return func(n int) string {
		return before + strings.Repeat(begin, n) + middle + strings.Repeat(end, n) + after
	}
}

// way sends a script and names the key that it may write.
type way func(c *harness.Conn, script, key string) (any, error)

func eval(c *harness.Conn, script, key string) (any, error) {
	return c.Do("EVAL", script, "1", key)
}

// read runs the script only at the node that is asked.
func read(c *harness.Conn, script, key string) (any, error) {
	return c.Do("EVAL_RO", script, "1", key)
}

func loadFirst(c *harness.Conn, script, key string) (any, error) {
	sha, err := c.Do("SCRIPT", "LOAD", script)
	if err != nil {
		return nil, err
	}
	return c.Do("EVALSHA", sha.(string), "1", key)
}

// often sends the script several times in one pipeline.
func often(c *harness.Conn, script, key string) (any, error) {
	return last(c.Pipeline(slices.Repeat([][]string{{"EVAL", script, "1", key}}, inPipeline)...))
}

// transaction sends the script many times in one transaction.
func transaction(c *harness.Conn, script, key string) (any, error) {
	commands := slices.Repeat([][]string{{"EVAL", script, "1", key}}, atOnce)
	reply, err := last(c.Pipeline(slices.Concat([][]string{{"MULTI"}}, commands, [][]string{{"EXEC"}})...))
	if replies, ok := reply.([]any); ok && len(replies) > 0 {
		reply = replies[len(replies)-1]
	}
	return reply, err
}

const (
	atOnce     = 50
	inPipeline = 5 // each may run to its limit
)

func last(replies []any, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	if refusal, ok := replies[len(replies)-1].(harness.Error); ok {
		return nil, refusal
	}
	return replies[len(replies)-1], nil
}

// withArguments adds as many arguments as the script has bytes.
func withArguments(c *harness.Conn, script, key string) (any, error) {
	return c.Do(append([]string{"EVAL", "return #ARGV", "1", key}, slices.Repeat([]string{"x"}, len(script))...)...)
}

// different sends several scripts that differ at their end.
func different(c *harness.Conn, script, key string) (any, error) {
	for i := range atOnce {
		if _, err := c.Do("SCRIPT", "LOAD", fmt.Sprintf("%s --%d", script, i)); err != nil {
			return nil, err
		}
	}
	return eval(c, script, key)
}

// describe returns the beginning of a reply.
func describe(reply any, err error) string {
	text := fmt.Sprint(reply)
	var refusal harness.Error
	switch {
	case errors.As(err, &refusal):
		text = "-" + string(refusal)
	case err != nil:
		text = "no reply: " + err.Error()
	}
	text = strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '.'
		}
		return r
	}, text[:min(len(text), 200)])
	if len(text) > 72 {
		text = text[:70] + ".."
	}
	return text
}
