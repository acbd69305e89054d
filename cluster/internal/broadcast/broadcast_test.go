package broadcast

import (
	"testing"
	"time"

	"holdfast/cluster/internal/parttest"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// long answers every message with the same long answer.
type long struct {
	answer []byte
}

func (l *long) Receive(_ []byte, _, _ status.Position) []byte { return l.answer }
func (l *long) Missed(status.Position, time.Time)             {}

// The answers to messages that share an RPC fit into a frame. Those that do not are left out.
func TestLongAnswersTogether(t *testing.T) {
	b := &Broadcaster{Deps: Deps{Listener: &long{answer: make([]byte, maxSharedResponses*2/3)}}}
	var question wire.Encoder
	for range 3 {
		question.Bytes([]byte("m"))
	}
	answer, err := b.handleBroadcasts(&wire.Decoder{Buf: question.Buf})()
	d := wire.Decoder{Buf: answer}
	if first, second, third := d.Bytes(), d.Bytes(), d.Bytes(); err != nil || d.Err != nil || len(first) == 0 || len(second)+len(third) > 0 {
		t.Errorf("answers of %d, %d and %d bytes, %v, %v", len(first), len(second), len(third), err, d.Err)
	}
}

// Messages share an RPC, except when they go to a node of version 1. Each node gets a kind of RPC that it knows.
func TestMessagesShareRPCs(t *testing.T) {
	parttest.Run(t, 5, func(t *testing.T, rig *parttest.Rig) {
		b := New(Deps{Env: rig.Env, Bus: rig.Bus, Peers: rig.Peers, Group: rig.Group, Listener: &long{}})
		peers := []struct {
			id       string
			supports fsm.Version
			kind     byte
			rpcs     int
		}{
			{"n2", fsm.VersionPublications, rpc.Publications, 1},
			{"n3", fsm.VersionPublications - 1, rpc.ForwardedBroadcasts, 1},
			{"n4", fsm.VersionFleets - 1, rpc.NumberedBroadcasts, 1},
			{"n5", fsm.Version1, rpc.Broadcast, 10},
		}
		for _, p := range peers {
			rig.Others[p.id].Says.MaxSupported = uint64(p.supports)
			rig.Others[p.id].Answer(p.kind, nil)
		}
		rig.Start("n1")
		if _, err := b.BroadcastEach(t.Context(), status.Position{}, make([][]byte, 10)); err != nil {
			t.Fatal(err)
		}
		for _, p := range peers {
			if got := rig.Others[p.id].Asked(p.kind); got != p.rpcs {
				t.Errorf("version %d: ten messages took %d RPCs, want %d", p.supports, got, p.rpcs)
			}
		}
	})
}
