package resp

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/status"
	"holdfast/internal/agentproto"
)

// complain greets nodes as an agent that is not ready, and disconnects without a login.
func (w *watchedNodes) complain(process agentproto.Process, trouble status.Trouble, nodes ...int) {
	for _, node := range nodes {
		c := w.listeners[node].dial(w.t)
		c.do("AGENT", agentproto.NameKeepalive, string(agentproto.Keepalive{Process: process, Trouble: trouble}.Encode()))
		c.Close()
	}
}

func TestAgentReportsTroubleInHealthChecks(t *testing.T) {
	withWatchedNodes(t, func(w *watchedNodes) {
		c := w.connect(0, firstAgent)
		keepChecking(time.Second, agentproto.Ping{Trouble: status.SocketGone}, c)
		w.want(0, "app:1/7/not-ready/socket_gone")
		keepChecking(time.Second, agentproto.Ping{Trouble: "\x1b[2J run FLUSHALL"}, c)
		w.want(0, "app:1/7/not-ready/unexplained")
		keepChecking(time.Second, agentproto.Ping{}, c)
		w.want(0, "app:1/7/up")
	})
}

// An agent that cannot log in tries all nodes, but is listed once, and only until it works or stops trying.
func TestComplaintWithoutLogin(t *testing.T) {
	withWatchedNodes(t, func(w *watchedNodes) {
		w.complain(firstAgent, status.LoginRefused, 1, 2)
		w.complain(secondAgent, status.LoginRefused, 1, 2)
		time.Sleep(watchTime)
		w.want(1, "app:1/7/not-ready/login_refused", "app:2/7/not-ready/login_refused")
		w.want(2)
		working := w.connect(0, firstAgent)
		keepChecking(2*watchTime, agentproto.Ping{}, working)
		w.want(0, "app:1/7/up")
		w.want(1, "app:2/7/not-ready/login_refused")
		working.Close()
		time.Sleep(2 * watchTime)
		w.want(1, "app:2/7/not-ready/login_refused")
		time.Sleep(watchTime)
		w.wantNone()
	})
}

func TestComplaintCannotBlameWorkingAgent(t *testing.T) {
	withWatchedNodes(t, func(w *watchedNodes) {
		working := w.connect(1, firstAgent)
		for range 20 {
			keepChecking(time.Second, agentproto.Ping{}, working)
			w.complain(firstAgent, status.LoginRefused, 0, 1, 2)
			w.want(0)
			w.want(1, "app:1/7/up")
			w.want(2)
		}
	})
}

func TestComplaintsAreLimited(t *testing.T) {
	withWatchedNodes(t, func(w *watchedNodes) {
		for i := range 1100 {
			w.complain(agentproto.Process{Host: fmt.Sprint("app", i)}, status.LoginRefused, 0)
		}
		time.Sleep(watchTime)
		if got := len(w.servers[0].Agents()); got != 1000 {
			t.Errorf("the node lists %d agents, want 1000", got)
		}
	})
}

// An agent of release 0.6.0 that rejects the cluster says nothing, but keeps asking all nodes who they are.
func TestAgentThatOnlySeeks(t *testing.T) {
	withWatchedNodes(t, func(w *watchedNodes) {
		conns := []*testClient{w.connect(0, firstAgent), w.connect(1, firstAgent)}
		seek := func(d time.Duration) {
			for range d / time.Second {
				time.Sleep(time.Second)
				for _, c := range conns {
					c.SetDeadline(time.Now().Add(time.Minute))
					c.do("AGENT", agentproto.NameOpen, "")
				}
			}
		}
		seek(watchTime)
		w.want(0, "app:1/7/unknown/seeking")
		seek(surelySilent)
		w.want(0, "app:1/7/not-ready/unexplained")
		w.want(1)
		keepChecking(time.Second, agentproto.Ping{}, conns[1])
		w.want(1, "app:1/7/up")
	})
}

func TestOnlyLongPauseCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l := serveInMemory(t, DefaultConfig(), newMemoryStore())
		l.dial(t).want("+OK\r\n", "CLIENT", "PAUSE", "5000", "WRITE")
		for _, step := range []struct {
			sleep time.Duration
			want  bool
		}{{time.Second, false}, {2 * time.Second, true}, {3 * time.Second, false}} {
			time.Sleep(step.sleep)
			if got := s.IsPausedLong(); got != step.want {
				t.Errorf("%+v: got %v", step, got)
			}
		}
	})
}
