//go:build long

package frameworks

import (
	"net"
	"sync"
	"testing"
	"time"
)

// failures are what the agent gets in place of a command. A script that returns an error keeps the replies in their order.
// phpredis returns false for the code ERR and throws for the others, so CLUSTERDOWN also stands for OOM and NOPERM.
var failures = map[string][]string{
	"reset":       nil,
	"ERR":         {"EVAL", "return redis.error_reply('ERR max number of clients reached')", "0"},
	"CLUSTERDOWN": {"EVAL", "return redis.error_reply('CLUSTERDOWN no leader')", "0"},
	"UNCERTAIN":   {"EVAL", "return redis.error_reply('UNCERTAIN the outcome was not known in time')", "0"},
}

// failEachCommand fails the first command of each kind of request, then the second, and so on. A real fault hits the lock, the load
// or the save of a session only by chance.
func failEachCommand(t *testing.T) {
	d := deploy(t)
	for _, r := range allRecipes {
		t.Run(r.name, func(t *testing.T) {
			if !r.locks { // releaseLocks would take the locks of another application's running page
				t.Parallel()
			}
			var o outage
			dial := func() (net.Conn, error) {
				server, err := net.Dial("tcp", d.agent.Addr)
				if err == nil && r.locks && o.hasReset() {
					// phpredis 5 reconnects, and would wait 12 s for the other replies of its pipeline.
					err = server.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
				}
				return server, err
			}
			a := r.start(t, relay(t, dial, o.edit), 1)
			for _, request := range requests {
				for failure := range failures {
					failCommandsOf(t, d, a, &o, request, failure, 1)
					failCommandsOf(t, d, a, &o, request, failure, 3) // also a second attempt, and the error page's commands
				}
			}
		})
	}
}

// failCommandsOf fails a number of consecutive commands at each position in a request.
func failCommandsOf(t *testing.T, d *deployment, a *application, o *outage, r request, failure string, length int) {
	for passed := 0; ; passed++ {
		send := r.prepare(t, a)
		o.begin(failures[failure], passed, length)
		outcome := send()
		hit := o.end()
		a.awaitRecovery(t)
		d.releaseLocks()
		if err := outcome.violation(); err != nil {
			t.Errorf("%s, with %d × %s after %d commands: %v", r.name, length, failure, passed, err)
		}
		if hit {
			continue
		}
		if passed == 0 || outcome.err != nil {
			t.Errorf("%s without a failure: %d commands and the error %v, want a success that uses the store", r.name, passed, outcome.err)
		}
		return
	}
}

// outage replaces some consecutive commands that pass a relay.
type outage struct {
	mu             sync.Mutex
	replacement    []string
	toPass, toFail int
	hit            bool
}

func (o *outage) begin(replacement []string, toPass, toFail int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.replacement, o.toPass, o.toFail, o.hit = replacement, toPass, toFail, false
}

// end reports whether a command has been replaced.
func (o *outage) end() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	hit := o.hit
	o.toFail, o.hit = 0, false
	return hit
}

// hasReset reports whether the outage has reset a connection, and has not ended.
func (o *outage) hasReset() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.hit && o.replacement == nil
}

func (o *outage) edit(command []string) []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.toPass--
	if o.toPass >= 0 || o.toFail == 0 {
		return command
	}
	o.toFail--
	o.hit = true
	return o.replacement
}
