package agent

import (
	"cmp"
	"errors"
	"testing"
	"time"

	"holdfast/cluster/status"
	"holdfast/internal/agentproto"
)

// noteTrouble records the trouble that a message of the agent reports, which may be none.
func (p *process) noteTrouble(kind, message string) {
	switch kind {
	case agentproto.NameKeepalive:
		m, _ := agentproto.DecodeKeepalive([]byte(message))
		p.told.Store(&m.Trouble)
	case agentproto.NamePing:
		if m, _ := agentproto.DecodePing([]byte(message)); m != (agentproto.Ping{}) { // not a measurement
			p.told.Store(&m.Trouble)
		}
	}
}

// wantTold checks that a node has last been told what the agent's own health says.
func wantTold(t *testing.T, a *Agent, p *process, want status.Trouble) {
	t.Helper()
	var own status.Trouble
	if unready, ok := errors.AsType[*Unready](a.Health().Err); ok {
		own = unready.Trouble
	}
	if told := *cmp.Or(p.told.Load(), new(status.Trouble("nothing"))); told != want || own != want {
		t.Errorf("the node was told %q, and the agent's health is %v, want %q", told, a.Health().Err, want)
	}
}

func TestAgentTellsNodesWhyItIsNotReady(t *testing.T) {
	for want, next := range map[status.Trouble]*process{
		status.OtherCluster: {pulses: true, cluster: "staging"},
		status.LoginRefused: {pulses: true, cluster: "prod", password: "changed"},
		"":                  {pulses: true, cluster: "prod"},
	} {
		t.Run(string(want), func(t *testing.T) {
			inCurrentWorld(t, func(t *testing.T, w *world) {
				w.start(&process{pulses: true, cluster: "prod"}, "a:1", "b:1", "c:1")
				a := w.open(t, "a:1", "b:1", "c:1")
				w.want(t, a.User, "prod")
				w.start(nil, "c:1")
				w.start(next, "a:1", "b:1")
				time.Sleep(30 * time.Second)
				wantTold(t, a, next, want)
			})
		})
	}
}

func TestOnlyLastingTroubleIsReported(t *testing.T) {
	inCurrentWorld(t, func(t *testing.T, w *world) {
		node := &process{pulses: true, cluster: "prod", trip: func() time.Duration { return time.Millisecond }}
		w.start(node, "a:1")
		begins := time.Now().Add(time.Minute)
		w.unready = func() *Unready {
			if since := time.Since(begins); since < 0 || since >= 3*reportAfter {
				return nil
			}
			return &Unready{status.SocketGone, "no socket"}
		}
		a := w.open(t, "a:1")
		time.Sleep(time.Minute + reportAfter - time.Second)
		if told := *node.told.Load(); told != "" || a.Health().Err == nil {
			t.Errorf("the node was told %q, and the agent's health is %v", told, a.Health().Err)
		}
		time.Sleep(reportAfter)
		wantTold(t, a, node, status.SocketGone)
		time.Sleep(2 * reportAfter)
		wantTold(t, a, node, "")
	})
}
