//go:build long

package sim

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/harness"
)

// sessionUse is what a command does to the session at its key #.
type sessionUse struct {
	line        string
	uses, reads bool // it renews the idle time; it ends a probation
	onlyReads   bool // so NO-TOUCH applies
}

var sessionUses = []sessionUse{
	{line: "TTL #", onlyReads: true},
	{line: "GET #", uses: true, reads: true, onlyReads: true},
	{line: "MGET other #", uses: true, reads: true, onlyReads: true},
	{line: "GETRANGE # 0 1", onlyReads: true},
	{line: "TOUCH #", uses: true, reads: true},
	{line: "GETEX # EX 1000", uses: true, reads: true},
	{line: "GETSET # {}", uses: true, reads: true},
	{line: "SET # {} GET", uses: true, reads: true},
	{line: "SET # {} GET EX 1000", uses: true, reads: true},
	{line: "BITFIELD # GET u8 0", uses: true, reads: true},
	{line: "SET # {} EX 1000", uses: true},
	{line: "EXPIRE # 1000", uses: true},
}

// ways returns pipelines that take the command along different paths.
func (u sessionUse) ways() []string {
	const script = " redis.call(unpack(ARGV)) 0 "
	ways := []string{"%s", "%s", "%s; INCR n", "INCR n; %s", "INCR n; %s; INCR n", "MULTI; %s; EXEC", "MULTI; %s; INCR n; EXEC",
		"WATCH w; MULTI; %s; EXEC", "EVAL" + script + "%s"}
	if u.onlyReads {
		ways = append(ways, "EVAL_RO"+script+"%s")
	}
	return ways
}

// What a command does to a session depends on the command and on NO-TOUCH, and never on the path that it takes.
func TestUseOfSessionIgnoresPath(t *testing.T) {
	t.Parallel()
	seed := harness.Seed(t)
	simulate(t, func(t *testing.T) {
		inStreet(t, seed, func(s *street) {
			s.admin("POLICY", "SET", "probation:", "USER", "@json.u", "PROBATION", "100s", "TOUCH", "10%")
			s.admin("POLICY", "SET", "idle:", "USER", "@json.u", "IDLE", "100s", "TOUCH", "10%")
			dice := s.dice(1)
			s.everywhere(func(where string, c *respClient) {
				keys := make([]string, 400)
				for i := range keys {
					keys[i] = fmt.Sprint([]string{"probation:", "idle:"}[i%2], where, i)
					c.pipeline(fmt.Sprintf("SET %s {} EX 1050", keys[i]))
				}
				time.Sleep(10 * time.Second)
				var checks []func()
				for _, key := range keys {
					checks = append(checks, useAtRandom(t, dice, c, key))
				}
				time.Sleep(5 * time.Second) // reads that were only noted reach the log
				for _, check := range checks {
					check()
				}
			})
		})
	})
}

// useAtRandom sends a command for a session, and returns the check of its effect.
func useAtRandom(t *testing.T, dice *rand.Rand, c *respClient, key string) (check func()) {
	use, noTouch := sessionUses[dice.IntN(len(sessionUses))], []string{"ON", "OFF"}[dice.IntN(2)]
	ways := use.ways()
	commands := "CLIENT NO-TOUCH " + noTouch + "; " + fmt.Sprintf(ways[dice.IntN(len(ways))], strings.ReplaceAll(use.line, "#", key))
	want := use.uses
	if strings.HasPrefix(key, "probation:") {
		want = use.reads
	}
	if noTouch == "ON" && use.onlyReads {
		want = false
	}
	before := c.pipeline("PEXPIRETIME " + key)
	replies := c.pipeline(commands)
	return func() {
		after := c.pipeline("PEXPIRETIME " + key)
		if extended := after != before; extended != want || strings.Contains(replies, "ERR") {
			t.Errorf("%s: got %q, and the deadline %s became %s", commands, replies, before, after)
		}
	}
}
