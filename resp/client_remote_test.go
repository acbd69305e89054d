package resp

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// Whatever an agent reports, no line can pass for a local client.
func FuzzRemoteLines(f *testing.F) {
	f.Add("id=7 addr=10.0.0.1:555 laddr=[::1]:6379 fd=9 name=w redir=3\n")
	f.Add("id=1 id=2 addr=/run/a.sock:0 owner=node:n1 name=x\rid=3\tfd=4\u2028id=5\n\nid=6")
	f.Fuzz(func(t *testing.T, lines string) {
		for line := range strings.Lines(remoteLines(lines, "agent:a")) {
			if !strings.HasPrefix(line, "id=0 ") || strings.ContainsAny(line, "\r\t\x00") {
				t.Fatalf("%q", line)
			}
			for _, field := range strings.Fields(line) {
				name, value, _ := strings.Cut(field, "=")
				if name == "id" && value != "0" || name == "owner" && value != "agent:a" ||
					(name == "addr" || name == "laddr") && (!strings.HasSuffix(value, ":0") || strings.Contains(value, "/")) {
					t.Fatalf("%s in %q", field, line)
				}
			}
		}
	})
}

func TestReportsAreBounded(t *testing.T) {
	if got := len(remoteLines(strings.Repeat("\n", maxListBytes), "agent:a")); got > maxListBytes {
		t.Errorf("a report grew to %d bytes", got)
	}
	var all clientReports
	now, full := time.Now(), strings.Repeat("x", maxListBytes)
	for i := range 20 {
		all.put(clientReport{source: fmt.Sprint(i), user: "greedy", lines: full, received: now})
	}
	if n := len(all.list()); n == 0 || n*maxListBytes > maxReportBytes/2 {
		t.Errorf("one user has %d full reports", n)
	}
	for range 20 {
		if !all.put(clientReport{source: "other", user: "other", lines: full, received: now.Add(time.Second)}) {
			t.Fatal("another user has no room")
		}
	}
	if all.expire(now.Add(reportLifetime + time.Millisecond)); len(all.list()) != 1 {
		t.Errorf("%d reports are left, want the newest", len(all.list()))
	}
}

// The agents of one ACL user fit with a named client each, even if all 5,000 use the same node.
func TestReportsOfFleet(t *testing.T) {
	s, address := serve(t, DefaultConfig(), newMemoryStore())
	dial(t, address).want("+OK\r\n", "CLIENT", "SETNAME", "bull:"+strings.Repeat("x", 60))
	line := s.namedClients()["default"].lines
	var all clientReports
	for i := range 5000 {
		if line == "" || !all.put(clientReport{source: fmt.Sprint(i), user: "app", lines: remoteLines(line, "agent:10.100.100.100:6379")}) {
			t.Fatalf("there is no room for report %d, %q", i, line)
		}
	}
}

// unansweringNode is an Upstream whose node never answers a command about the cluster.
type unansweringNode struct {
	*testUpstream
	calls chan context.Context
}

func (u unansweringNode) UserName() string { return "default" }

func (u unansweringNode) Call(ctx context.Context, _ fsm.Call) (fsm.Reply, error) {
	u.calls <- ctx
	<-ctx.Done()
	return nil, ctx.Err()
}

// An agent gives its client report no deadline of its own, because giving up would close its connection to a node that
// is merely slow. The pending report does not keep the agent from stopping.
func TestReportWaitsForSlowNode(t *testing.T) {
	node := unansweringNode{newTestUpstream(newMemoryStore()), make(chan context.Context, 10)}
	s, address := serveAgent(t, node)
	client := dial(t, address)
	client.want("+OK\r\n", "CLIENT", "SETNAME", "worker")
	report := <-node.calls
	if deadline, ok := report.Deadline(); ok {
		t.Errorf("the report is given up at %v", deadline)
	}
	if err := s.Shutdown(t.Context()); err != nil || report.Err() == nil {
		t.Errorf("the stop returns %v, and the report %v", err, report.Err())
	}
}

// The agent protocol shows clients only to those who may run CLIENT LIST, and not the connections of agents.
func TestClientsForAgents(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	admin := dial(t, address)
	admin.want("+OK\r\n", "CLIENT", "SETNAME", "operator")
	admin.want("+OK\r\n", "ACL", "SETUSER", "app", "on", ">pw", "+@all", "-@dangerous")
	secret := func(e *wire.Encoder) { e.String("secret") }
	if got := dialAgent(t, address, "app", "pw").ask("CLIENTS", secret); !strings.HasPrefix(got, "-NOPERM ") {
		t.Errorf("got %q", got)
	}
	agent := dialAgent(t, address, "", "")
	agent.want("+OK\r\n", "CLIENT", "SETNAME", "holdfast-agent")
	if got := agent.ask("CLIENTS", secret); strings.Count(got, "\n") != 1 || !strings.Contains(got, " name=operator ") {
		t.Errorf("got %q", got)
	}
}

// A node reports the role master through an election, but not for long without a leader, nor before it has had one.
func TestRoleWithoutLeader(t *testing.T) {
	for _, test := range []struct {
		leader     string
		hadLeader  bool
		leaderless time.Duration
		want       bool
	}{
		{"n1", true, 0, false},
		{"", true, 0, false},
		{"", true, masterGrace / 2, false},
		{"", true, 2 * masterGrace, true},
		{"n1", true, 2 * masterGrace, false},
		{"", false, time.Millisecond, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var s Server
			if s.accounts.known.Store(test.hadLeader); test.leaderless > 0 {
				s.accounts.leaderless.Store(time.Now().Add(-test.leaderless).UnixNano())
			}
			if got := s.isCutOff(&Status{LeaderID: test.leader}); got != test.want {
				t.Errorf("%+v: got %v", test, got)
			}
		})
	}
}
