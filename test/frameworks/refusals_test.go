//go:build long

package frameworks

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// refusal is a state in which a cluster or an agent refuses commands.
type refusal struct {
	name       string
	reply      string // begins the error that a write gets
	begin, end func()
}

// refuseEachRequest sends each kind of request to each application during each refusal, which lasts until all have been answered.
// The cluster has no session policy, because one would admit logouts at maxmemory.
func refuseEachRequest(t *testing.T) {
	d := deploy(t)
	route := newRoute(t, d.agent.Addr)
	store := relay(t, route.dial, nil)
	var s site
	for _, r := range allRecipes {
		s = append(s, r.start(t, store, 1))
	}
	for _, r := range d.refusals(route) {
		s.refuse(t, d, r, store)
	}
}

func (d *deployment) refusals(route *route) []refusal {
	t := d.t
	operator := func(command string) func() {
		return func() { suite.MustDo(t, d.operator, strings.Fields(command)...) }
	}
	operator("SETRANGE filler 3000000 x")() // A limit as low as the sessions' size would refuse their reads too.
	full := d.fullAgent()
	return []refusal{
		{"maxmemory", "OOM", operator("CONFIG SET maxmemory 2mb"), operator("CONFIG SET maxmemory 0")},
		{"no writes allowed", "NOPERM", operator("ACL SETUSER application -@write"), operator("ACL LOAD")},
		{"no keys allowed", "NOPERM", operator("ACL SETUSER application resetkeys"), operator("ACL LOAD")},
		{"limit of clients", "ERR max number of clients", func() { route.moveTo(full.Addr) }, func() { route.moveTo(d.agent.Addr) }},
		{"no majority", "CLUSTERDOWN", d.killMajority, func() { must(t, d.Start()) }},
	}
}

// fullAgent returns an agent whose only place for a client is taken.
func (d *deployment) fullAgent() *harness.Node {
	agent := d.newAgent("application/agent.conf", d.Base+7, "--max-clients", "1", "--http", "127.0.0.1:"+suite.UnusedPort(d.t))
	must(d.t, agent.Start())
	wait.For(d.t, func() error {
		conn, err := net.Dial("tcp", agent.Addr)
		if err != nil {
			return err
		}
		d.t.Cleanup(func() { conn.Close() })
		_, err = harness.NewConn(conn).Do("PING")
		return err
	})
	return agent
}

// refuse checks all requests during a refusal of the store at an address.
func (s site) refuse(t *testing.T, d *deployment, r refusal, store string) {
	sends := make([][]func() outcome, len(s))
	for i, a := range s {
		for _, request := range requests {
			sends[i] = append(sends[i], request.prepare(t, a))
		}
	}

	r.begin()
	awaitRefusal(t, store, r.reply)
	outcomes := make([][]outcome, len(s))
	var browsers sync.WaitGroup
	for i := range s {
		// One request at a time, because a worker of php -S may accept several connections, whose waits then add up.
		browsers.Go(func() {
			for _, send := range sends[i] {
				outcomes[i] = append(outcomes[i], send())
			}
		})
	}
	browsers.Wait()
	r.end()

	for i, a := range s {
		a.awaitRecovery(t)
		d.releaseLocks()
		if !slices.ContainsFunc(outcomes[i], func(o outcome) bool { return o.err != nil }) {
			t.Errorf("%s: no request of %s failed", r.name, a.name)
		}
		for j, o := range outcomes[i] {
			if err := o.violation(); err != nil {
				t.Errorf("%s: %s of %s: %v", r.name, requests[j].name, a.name, err)
			}
		}
	}
}

// awaitRefusal returns when a write gets an error that begins with a text.
func awaitRefusal(t *testing.T, store, reply string) {
	t.Helper()
	wait.For(t, func() error {
		conn, err := net.Dial("tcp", store)
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = harness.NewConn(conn).Do("SET", "probe", "1")
		if err == nil || !strings.HasPrefix(err.Error(), reply) {
			return fmt.Errorf("a write gets the error %v, want %s", err, reply)
		}
		return nil
	})
}

// awaitRecovery returns when the application serves its first user again.
func (a *application) awaitRecovery(t *testing.T) {
	t.Helper()
	wait.For(t, func() error {
		_, err := a.users[0].Load()
		return err
	})
}

// route leads a relay's connections to one agent at a time. With it, a test can keep applications away from the last free place of
// an agent, which they would otherwise take by reconnecting.
type route struct {
	t *testing.T

	mu    sync.Mutex
	agent string
	used  context.Context // ends with the use of that agent
	leave context.CancelFunc
}

func newRoute(t *testing.T, agent string) *route {
	r := &route{t: t, leave: func() {}}
	r.moveTo(agent)
	return r
}

// moveTo breaks all connections, and leads new ones to another agent.
func (r *route) moveTo(agent string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.leave()
	r.agent = agent
	r.used, r.leave = context.WithCancel(r.t.Context())
}

func (r *route) dial() (net.Conn, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	conn, err := net.Dial("tcp", r.agent)
	if err == nil {
		context.AfterFunc(r.used, func() { conn.Close() })
	}
	return conn, err
}
