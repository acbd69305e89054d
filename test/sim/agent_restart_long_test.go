//go:build long

package sim

import (
	"testing"
	"time"

	"holdfast/fsm"
)

// Whatever another client does, a restart is a pause of less than a second. That client gets its reply if it comes within the drain.
func TestAgentRestartBesideSlowClient(t *testing.T) {
	for _, test := range []struct{ sends, gets, afterwards string }{
		{"PING", "PONG", "+PONG"},
		{"WAIT 9 3000", "2", "+PONG"},
		{"WAIT 9 0", "", "-BROKEN"},
		{"BLPOP jobs 0", "", "-BROKEN"},
		{"XREAD BLOCK 0 STREAMS events $", "", "-BROKEN"},
		{"SUBSCRIBE chat", "subscribe chat 1", "-BROKEN"},
	} {
		t.Run(test.sends, func(t *testing.T) {
			inOnce(t, fsm.LatestVersion, func(o *once) {
				stop := o.countWithoutWaiting("count")
				other := o.dial(o.agent.ip).send(lines(test.sends)[0]...)
				time.Sleep(100 * time.Millisecond)
				o.restartAgent()
				if pause := stop(); pause >= time.Second {
					o.t.Errorf("the pause was %v", pause)
				}
				if got, err := other.within(time.Second); got != test.gets {
					o.t.Errorf("got %q, %v, want %q", got, err, test.gets)
				}
				o.want(other, "PING", test.afterwards)
				o.want(o.operator, "RPUSH jobs 1; LLEN jobs", ":1\r\n:1")
			})
		})
	}
}
