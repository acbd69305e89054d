package resp

import (
	"fmt"
	"os"
	"testing"
	"time"

	"holdfast/cluster/status"
	"holdfast/internal/agentproto"
)

// freeze connects an agent to a node, and lets it send nothing for the given time.
func (w *watchedNodes) freeze(node int, d time.Duration) *testClient {
	c := w.connect(node, firstAgent)
	keepChecking(time.Second, agentproto.Ping{}, c)
	time.Sleep(d)
	return c
}

// wantNone checks that no running node lists an agent.
func (w *watchedNodes) wantNone() {
	w.t.Helper()
	for node := range w.servers {
		if w.running()[fmt.Sprint(node)] != nil {
			w.want(node)
		}
	}
}

// The nodes restart in turn and lose their files, so only their memories can pass the agent on.
func TestSilentAgentOutlastsRollingRestart(t *testing.T) {
	withWatchedNodes(t, func(w *watchedNodes) {
		w.freeze(1, surelySilent)
		heard := w.servers[1].Agents()[0].Heard
		for node := range w.servers {
			w.stop(node)
			os.Remove(w.files[node])
			if node == 1 {
				w.want(0, "app:1/7/silent")
				w.want(2)
			}
			w.start(node)
			w.want(0)
			w.want(1, "app:1/7/silent")
			w.want(2)
		}
		if got := w.servers[1].Agents()[0].Heard; !got.Equal(heard) {
			t.Errorf("the agent is silent since %v, want %v", got, heard)
		}
		time.Sleep(status.AgentGoneAfter)
		w.want(1, "app:1/7/gone")
		time.Sleep(time.Hour)
		w.wantNone()
		if _, err := os.Stat(w.files[1]); err == nil {
			t.Error("the file is left")
		}
	})
}

func TestSilentAgentOutlastsStopOfAllNodes(t *testing.T) {
	withWatchedNodes(t, func(w *watchedNodes) {
		w.freeze(1, surelySilent)
		w.stop(0, 1, 2)
		os.WriteFile(w.files[0], []byte(`[{"IP": `), 0o600)
		for node := range w.servers {
			w.start(node)
		}
		w.want(1, "app:1/7/silent")
	})
}

// No node has watched the agent for long enough, however much time has passed.
func TestQuietAgentIsUnknownAfterRestart(t *testing.T) {
	withWatchedNodes(t, func(w *watchedNodes) {
		w.freeze(1, watchTime)
		w.stop(0, 1, 2)
		time.Sleep(time.Minute)
		for node := range w.servers {
			w.start(node)
		}
		w.want(1, "app:1/7/unknown/unwatched")
		time.Sleep(surelySilent)
		w.want(1, "app:1/7/silent")
	})
}

// The agent may be working at one of the nodes that do not answer.
func TestQuietAgentIsUnknownWithoutMajority(t *testing.T) {
	withWatchedNodes(t, func(w *watchedNodes) {
		w.stop(1, 2)
		w.freeze(0, surelySilent)
		w.want(0, "app:1/7/unknown/no_majority")
		w.start(1)
		time.Sleep(2 * watchTime)
		w.want(0, "app:1/7/silent")
	})
}

// The file of a node that was down has an absence that has ended meanwhile.
func TestEndedAbsenceStaysOver(t *testing.T) {
	for name, returns := range map[string]bool{"it is stopped": false, "it returns for a moment": true} {
		t.Run(name, func(t *testing.T) {
			withWatchedNodes(t, func(w *watchedNodes) {
				frozen := w.freeze(1, surelySilent)
				w.stop(0)
				if returns {
					w.stop(1)
					w.connect(2, firstAgent).Close()
				} else {
					frozen.Close()
					time.Sleep(watchTime)
					w.stop(1)
				}
				time.Sleep(watchTime)
				w.wantNone()
				w.start(0)
				w.start(1)
				w.wantNone()
				time.Sleep(surelySilent)
				w.wantNone()
			})
		})
	}
}

// Pods come and go while the nodes restart, and some end together with their node.
func TestOrdinaryDeparturesLeaveNothing(t *testing.T) {
	withWatchedNodes(t, func(w *watchedNodes) {
		for node := range w.servers {
			var pods []*testClient
			for i := range 100 {
				pods = append(pods, w.connect(node, agentproto.Process{Host: fmt.Sprint("pod", node, "-", i)}))
			}
			w.questions.Store(0)
			keepChecking(watchTime, agentproto.Ping{}, pods...)
			for _, pod := range pods[:50] {
				pod.Close()
			}
			keepChecking(watchTime, agentproto.Ping{}, pods[50:]...)
			if asked := w.questions.Load(); asked > 0 {
				t.Errorf("the nodes have asked each other %d times", asked)
			}
			w.stop(node)
			w.start(node)
			time.Sleep(surelySilent)
			w.wantNone()
		}
	})
}
