package broadcast

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/cluster/internal/parttest"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
	"holdfast/fsm/wire"
)

// recorder is a Listener that records what it is told. A loss that concerns subscribers ends with an exclamation mark.
type recorder struct {
	started time.Time

	mu    sync.Mutex
	calls []string
}

func (r *recorder) add(call string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.calls = append(r.calls, call)
}

func (r *recorder) Receive(message []byte, _, _ status.Position) []byte {
	r.add(string(message))
	return message
}

func (r *recorder) Missed(upTo status.Position, published time.Time) {
	r.add(fmt.Sprint("missed ", upTo.Number, map[bool]string{true: "!"}[published.After(r.started)]))
}

func (r *recorder) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return fmt.Sprint(r.calls)
}

func newRecorded(rig *parttest.Rig) (*Broadcaster, *recorder) {
	r := &recorder{started: time.Now()}
	return New(Deps{Env: rig.Env, Bus: rig.Bus, Peers: rig.Peers, Group: rig.Group, Listener: r}), r
}

func roundOf(number uint64) []byte {
	at := status.Position{Source: "dead", Number: number}
	return encodeRound(nil, []*message{{body: fmt.Append(nil, "m", number), at: at, via: at}}).payload
}

// Another node has the sixth publication of a source, and has dropped the first five. Those are a loss only if they are younger
// than this node, and not so old that it has forgotten their source.
func TestOnlyRecentLossesCount(t *testing.T) {
	for _, test := range []struct {
		uptime, age time.Duration
		want        string
	}{
		{time.Second, time.Minute, "[missed 5 m6]"},
		{time.Minute, time.Second, "[missed 6!]"},
		{sourceTime + time.Minute, sourceTime + time.Second, "[missed 5 m6]"},
	} {
		parttest.Run(t, 3, func(t *testing.T, rig *parttest.Rig) {
			b, listener := newRecorded(rig)
			dropped := time.Now().Add(test.uptime - test.age)
			var reports atomic.Bool
			rig.Others["n2"].Handle(rpc.PublicationPositions, func(*wire.Decoder) []byte {
				var e wire.Encoder
				e.Bool(true)
				if reports.Load() {
					e.String("dead")
					e.Uint(6)
					e.Uint(5)
					encodeAge(&e, dropped)
				}
				return e.Buf
			})
			rig.Others["n2"].Handle(rpc.FetchPublications, func(request *wire.Decoder) []byte {
				var e wire.Encoder
				if decodePosition(request).Number == 6 {
					encodeAge(&e, time.Now())
					e.Bytes(roundOf(6))
				}
				return e.Buf
			})
			rig.Start("n1")
			b.Start(true)
			time.Sleep(test.uptime)
			reports.Store(true)
			if err := b.CatchUp(t.Context()); err != nil || listener.String() != test.want {
				t.Errorf("%+v: got %v, %v", test, listener, err)
			}
		})
	}
}

// A round that arrives after it was fetched is not delivered again, and its source gets the same answers.
func TestRepeatedRound(t *testing.T) {
	parttest.Run(t, 2, func(t *testing.T, rig *parttest.Rig) {
		b, listener := newRecorded(rig)
		for range 2 {
			if answers, err := b.handlePublications(&wire.Decoder{Buf: roundOf(1)})(); string(answers) != "\x02m1" || err != nil {
				t.Errorf("got %q, %v", answers, err)
			}
		}
		if listener.String() != "[m1]" {
			t.Errorf("the listener has got %v", listener)
		}
	})
}

// Without a majority, the outcome of the round in flight is unknown. Other nodes are not told to expect it, the
// publications behind it are never sent, and questions do not wait for it.
func TestPublishingNeedsMajority(t *testing.T) {
	parttest.Run(t, 3, func(t *testing.T, rig *parttest.Rig) {
		b, listener := newRecorded(rig)
		rig.Start("n1")
		for _, p := range rig.Others {
			p.Crash()
		}
		for i, want := range []error{outbox.ErrUncertain, outbox.ErrNoLeader} {
			if _, err := b.BroadcastEach(t.Context(), status.Position{}, [][]byte{fmt.Append(nil, "m", i)}); err != want {
				t.Errorf("publication %d: got %v, want %v", i, err, want)
			}
		}
		if answer, _ := b.handlePositions(nil)(); b.notePositions("n1", answer)[b.source].last > 0 {
			t.Error("the node reports a publication that nobody else has")
		}
		if b.Broadcast(t.Context(), []byte("question")); listener.String() != "[m0 question]" {
			t.Errorf("the listener has got %v", listener)
		}
	})
}

// However much is published, the retained rounds stay within their limit, and a long one displaces none.
func TestRetentionIsBounded(t *testing.T) {
	var all streams
	s, last := all.of("n1"), uint64(0)
	for _, size := range []int{1 << 20, 1 << 20, retainedBytes, 1 << 20} {
		for range 5 {
			last++
			all.retain(s, retainedRound{first: last, last: last, payload: make([]byte, size)})
		}
		if all.bytes > retainedBytes || all.bytes < 5<<20 {
			t.Errorf("after rounds of %d bytes, %d are retained", size, all.bytes)
		}
	}
	if got := all.roundsFrom(status.Position{Source: "n1", Number: 9}, retainedBytes); len(got) != 2 || s.gone != 15 {
		t.Errorf("%d rounds precede the long ones, of which the last has the number %d", len(got), s.gone)
	}
}
