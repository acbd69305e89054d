package resp

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm/wire"
	"holdfast/internal/agentproto"
)

func position(source string, number int) status.Position {
	return status.Position{Source: source, Number: uint64(number)}
}

// withOldBuffer runs a test in virtual time, with the buffer of a node that has been running for an hour.
func withOldBuffer(t *testing.T, test func(t *testing.T, r *replayBuffer)) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplayBuffer()
		time.Sleep(time.Hour)
		test(t, &r)
	})
}

// However many agents publish, a ping is answered with one position for each node, a replay visits only the missed messages
// of the agent's own channel, and nothing remains of the publishers but their last numbers.
func TestResumeIgnoresOtherPublishers(t *testing.T) {
	for _, publishers := range []int{50, 5000} {
		withOldBuffer(t, func(t *testing.T, r *replayBuffer) {
			for round := range 3 {
				for i := range publishers {
					via := position("n1", round*publishers+i+1)
					r.add(recentMessage{at: position(fmt.Sprint("agent", i), round+1), via: via, channel: fmt.Sprint("room:", i)})
				}
			}
			if got := r.nodes.changedSince(0); len(got) != 1 {
				t.Errorf("%d publishers: a confirmation has %d positions", publishers, len(got))
			}
			s := &subscriber{}
			s.names[toChannel] = map[string]struct{}{"room:7": {}}
			first, err := r.firstMissed(&resumption{since: time.Now(), byNode: true, known: map[string]uint64{"n1": uint64(publishers)}})
			if got := r.candidates(s, first); err != nil || len(got) != 2 {
				t.Errorf("%d publishers: a replay of two messages visits %d, %v", publishers, len(got), err)
			}
			time.Sleep(sourceTime + time.Second)
			r.add(recentMessage{at: position("n2", 1)})
			if got := [...]int{len(r.sources.byName), len(r.nodes.byName), len(r.newest), len(r.list)}; got != [...]int{1, 1, 1, 1} {
				t.Errorf("%d publishers: %v sources, nodes, channels and messages are left", publishers, got)
			}
		})
	}
}

// A node dies after it has broadcast a message to only this one, and the publisher resends the message through another node.
// An agent that has it from there does not lack it, also after this node has dropped it.
func TestResentMessageIsNotMissed(t *testing.T) {
	withOldBuffer(t, func(t *testing.T, r *replayBuffer) {
		r.add(recentMessage{at: position("agent", 1), via: position("dead", 8)})
		r.add(recentMessage{at: position("agent", 1), via: position("n2", 3)})
		from := &resumption{since: time.Now(), byNode: true, known: map[string]uint64{"dead": 7, "n2": 2}}
		if !from.lacks(&r.list[0]) {
			t.Error("an agent that has neither broadcast does not lack the message")
		}
		from.known["n2"] = 3
		if from.lacks(&r.list[0]) {
			t.Error("an agent that has the second broadcast lacks the message")
		}
		time.Sleep(2 * recentTime)
		r.add(recentMessage{at: position("n2", 4)})
		from.since = time.Now()
		if _, err := r.firstMissed(from); err != nil {
			t.Errorf("after the message was dropped: %v", err)
		}
	})
}

func TestWhichGapsAnotherNodeMayReplay(t *testing.T) {
	flood := func(r *replayBuffer) {
		for i := range recentBytes >> 10 {
			r.add(recentMessage{at: position("n1", i+1), payload: make([]byte, 1<<10)})
		}
	}
	for name, test := range map[string]struct {
		during func(*replayBuffer) // runs while the agent is away
		want   error
	}{
		"none":                   {func(*replayBuffer) {}, nil},
		"the node has restarted": {func(r *replayBuffer) { *r = newReplayBuffer() }, errMissed},
		"it has skipped entries": {func(r *replayBuffer) { r.nodes.advance(logPosition(9, 0), time.Now()).skipped = 9 << 24 }, errMissed},
		"too many messages":      {flood, errMissedEverywhere},
		"too long a time":        {func(*replayBuffer) { time.Sleep(recentTime) }, errMissedEverywhere}, // wall time: runs in a bubble
	} {
		withOldBuffer(t, func(t *testing.T, r *replayBuffer) {
			from := &resumption{since: time.Now(), byNode: true, known: map[string]uint64{"n1": 0, agentproto.LogSource: 1}}
			time.Sleep(time.Second)
			test.during(r)
			if _, err := r.firstMissed(from); err != test.want {
				t.Errorf("%s: got %v, want %v", name, err, test.want)
			}
		})
	}
}

// After a replay has failed, the agent gets no new message, which would move its position past the gap.
func TestNoMessageFollowsFailedReplay(t *testing.T) {
	const messages = 5000
	server, address := serve(t, DefaultConfig(), newMemoryStore())
	server.hub.mu.Lock()
	server.hub.recent.started = time.Now().Add(-time.Hour)
	server.hub.mu.Unlock()
	for i := range messages {
		server.hub.publish(recentMessage{at: position("n1", i+1), channel: "0"})
	}
	m := agentproto.Listen{Resumes: true, Received: []status.Position{position("n1", 0)}}
	for i := range maxReplay/messages + 1 {
		pattern := agentproto.Subscription{Kind: agentproto.ToPattern, Name: fmt.Sprint(i)}
		m.Updates = append(m.Updates, agentproto.Update{Subscription: pattern, Clients: 1})
	}
	if got := dialAgent(t, address, "", "").ask("LISTEN", func(e *wire.Encoder) { e.Buf = m.Encode() }); !strings.HasPrefix(got, "-MISSED") {
		t.Fatalf("got %q", got)
	}
	if receivers := server.hub.publish(recentMessage{at: position("n1", messages+1), channel: "0"}); receivers > 0 {
		t.Error("the agent is sent a message from behind the gap")
	}
}

// A node of release 0.6.0 has told its agent that it has missed a broadcast. The agent's next node replays only that one, and
// answers no MISSED once it has expired.
func TestGapBetweenNodesIsReplayed(t *testing.T) {
	withOldBuffer(t, func(t *testing.T, next *replayBuffer) {
		for _, number := range []int{1, 3, 4, 5} {
			next.add(recentMessage{at: position(fmt.Sprint("agent", number), 1), via: position("n1", number)})
		}
		gap := agentproto.Gap{Source: "n1", After: 3, Before: 5}
		listen := agentproto.Listen{Resumes: true, ByNode: true, Received: []status.Position{position("n1", 5)}, Gaps: []agentproto.Gap{gap}}
		listen, err := agentproto.DecodeListen(listen.Encode(), 0)
		if err != nil {
			t.Fatal(err)
		}
		from := resumptionOf(listen)
		first, err := next.firstMissed(from)
		if err != nil || first != 3 || !from.lacks(next.message(3)) || from.lacks(next.message(4)) {
			t.Errorf("the replay begins at %d, %v, and does not consist of the missed message", first, err)
		}
		time.Sleep(recentTime + time.Second)
		next.add(recentMessage{at: position("n1", 6)})
		if _, err := next.firstMissed(resumptionOf(listen)); err != nil {
			t.Errorf("after the gap has expired: %v", err)
		}
	})
}
