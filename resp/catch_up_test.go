package resp

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// replayingStore is a node that has a leader, but does not come to the end of its log.
type replayingStore struct{ *memoryStore }

func (replayingStore) Replays() bool   { return true }
func (replayingStore) KnowsPast() bool { return true }

func (replayingStore) CatchUp(context.Context) (uint64, error) { return 0, errLoading }

func (replayingStore) LearnUsers(ctx context.Context) (bool, error) {
	<-ctx.Done()
	return false, ctx.Err()
}

// A node that replays its log for long accepts no password, and tells an agent so in a way that makes it try again.
func TestLoginDuringLongReplay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := DefaultConfig()
		config.RequirePass = "old"
		_, l := serveInMemory(t, config, replayingStore{newMemoryStore()})
		time.Sleep(time.Minute)
		l.dial(t).want(string(errorReply(errLoading)), "AUTH", "old")
		agent := l.dial(t)
		agent.do("AGENT", agentproto.NameKeepalive, string(agentproto.Keepalive{}.Encode()))
		agent.want(string(errorReply(errNodeLoading)), "AUTH", "old")
	})
}

// catchUpCounter is a node that counts how often it catches up.
type catchUpCounter struct {
	*memoryStore
	catchUps *atomic.Int64
}

func (catchUpCounter) Replays() bool   { return false }
func (catchUpCounter) KnowsPast() bool { return true }

func (s catchUpCounter) CatchUp(context.Context) (uint64, error) {
	s.catchUps.Add(1)
	return 0, nil
}

// Subscriptions that arrive together share one round trip to the leader, unless another command lies between them.
func TestPipelinedSubscriptionsCatchUpOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := catchUpCounter{newMemoryStore(), new(atomic.Int64)}
		_, l := serveInMemory(t, DefaultConfig(), store)
		c := l.dial(t)
		go io.Copy(io.Discard, c.r)
		for _, step := range []struct {
			input string
			want  int64
		}{
			{"SUBSCRIBE a\r\nPSUBSCRIBE b\r\nSSUBSCRIBE c\r\n", 1},
			{"SUBSCRIBE d\r\n", 1},
			{"SUBSCRIBE e\r\nPING\r\nSUBSCRIBE f\r\n", 2},
		} {
			io.WriteString(c, step.input)
			synctest.Wait()
			if got := store.catchUps.Swap(0); got != step.want {
				t.Errorf("%q: %d round trips, want %d", step.input, got, step.want)
			}
		}
	})
}

// A subscriber is disconnected when its node skips messages, and gets none from behind the gap.
func TestSnapshotDisconnectsSubscribers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l := serveInMemory(t, DefaultConfig(), newMemoryStore())
		subscriber, other := l.dial(t), l.dial(t)
		subscriber.do("SUBSCRIBE", "chat")
		s.Skipped(100)
		s.Events(101, []fsm.Event{{Message: true, Channel: "chat", Payload: []byte("later")}})
		if rest, err := io.ReadAll(subscriber.r); len(rest) > 0 || err != nil {
			t.Errorf("the subscriber gets %q, %v", rest, err)
		}
		other.want("+PONG\r\n", "PING")
	})
}

// The position that an agent gets at a node without recent messages keeps a lagging node from replaying old ones to it.
func TestAgentGetsPositionInLog(t *testing.T) {
	h := newHub(func(bool) {})
	h.noteApplied(100)
	for _, byNode := range []bool{false, true} {
		from := resumptionOf(agentproto.Listen{Resumes: true, ByNode: byNode, Received: h.recent.table(byNode).changedSince(0)})
		for index, want := range map[uint64]bool{100: false, 101: true} {
			m := recentMessage{at: logPosition(index, 1), via: logPosition(index, 1), heard: time.Now()}
			if got := from.lacks(&m); got != want {
				t.Errorf("the agent lacks the message of entry %d: %v, want %v", index, got, want)
			}
		}
	}
}
