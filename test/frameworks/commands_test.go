//go:build long

package frameworks

import (
	"net"
	"sync/atomic"
	"testing"

	"holdfast/test/internal/suite"
)

// failures are what the agent gets in place of a command. A script that returns an error keeps the replies in their order.
var failures = map[string][]string{
	"reset":       nil,
	"ERR":         {"EVAL", "return redis.error_reply('ERR max number of clients reached')", "0"},
	"CLUSTERDOWN": {"EVAL", "return redis.error_reply('CLUSTERDOWN no leader')", "0"},
	"UNCERTAIN":   {"EVAL", "return redis.error_reply('UNCERTAIN the outcome was not known in time')", "0"},
}

// failEachCommand fails the first command of a page, then the second, and so on. A real fault hits the lock, the load or the
// save of a session only by chance.
func failEachCommand(t *testing.T) {
	d := deploy(t)
	for _, r := range recipes {
		t.Run(r.name, func(t *testing.T) { failCommandsOf(t, d, r) })
	}
}

func failCommandsOf(t *testing.T, d *deployment, r recipe) {
	var countdown atomic.Int64 // The command that takes it to 0 fails.
	var replacement atomic.Pointer[[]string]
	dial := func() (net.Conn, error) { return net.Dial("tcp", d.agent.Addr) }
	store := relay(t, dial, func(command []string) []string {
		if countdown.Add(-1) == 0 {
			return *replacement.Load()
		}
		return command
	})
	a := r.start(t, store, 0)
	for name, failure := range failures {
		replacement.Store(&failure)
		for nth := int64(1); ; nth++ {
			user := a.logIn(t)
			countdown.Store(nth)
			user.Visit()
			if countdown.Swap(0) > 0 {
				if nth <= 2 {
					t.Errorf("a page sent %d commands, want at least a load and a save", nth-1)
				}
				break
			}
			during := user.TakeTally()
			for _, lock := range suite.MustDo(t, d.operator, "KEYS", "*_LOCK").([]any) {
				suite.MustDo(t, d.operator, "DEL", lock.(string)) // This saves the wait for PHP's stale lock.
			}
			user.Visit()
			after := user.TakeTally()
			if during.Anonymous > 0 || after.Served != 1 {
				t.Errorf("%s at command %d: the user saw %+v, and then %+v", name, nth, during, after)
			}
		}
	}
}
