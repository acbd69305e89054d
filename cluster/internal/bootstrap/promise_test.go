package bootstrap

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/member"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// If a paused cluster returns with more replicas, the new ones may start first. They must not found a second cluster.
func TestOnlyFirstReplicasBootstrap(t *testing.T) {
	for id, want := range map[string]bool{"db-2": true, "db-3": false} {
		f := &Coordinator{Deps: Deps{Env: &base.Env{NodeID: id}, Dir: &datadir.Dir{}, Scale: member.Scale{Set: "db"}, BootstrapExpect: member.MinReplicas}}
		_, _, err := f.try(&discovery{self: id})
		if got := f.promise("db-0"); got != want || strings.Contains(err.Error(), "only the first 3") == want {
			t.Errorf("%s promises: got %v, want %v; it says %q", id, got, want, err)
		}
	}
}

func emptySeed(context.Context) (*fsm.Machine, error) { return fsm.New(), nil }

func TestPromiseOnlyToBootstrapperThatSeedsAlike(t *testing.T) {
	for _, request := range [][]byte{nil, {0}, {1}} { // an earlier release sends no flag
		for _, seed := range []func(context.Context) (*fsm.Machine, error){nil, emptySeed} {
			f := &Coordinator{Deps: Deps{Env: &base.Env{Log: slog.New(slog.DiscardHandler)}, Dir: &datadir.Dir{}, Seed: seed}, mayPromise: true}
			var e wire.Encoder
			e.String("n1")
			answer, err := f.handlePromise(&wire.Decoder{Buf: append(e.Buf, request...)})()
			want := bytes.Equal(request, []byte{1}) == (seed != nil)
			if d := (wire.Decoder{Buf: answer}); err != nil || d.Bool() != want {
				t.Errorf("with a seed: %v; to a bootstrapper with the flag %v: %v, %v", seed != nil, request, answer, err)
			}
		}
	}
}

func TestNoRestoreWithNodeThatTellsNoSettings(t *testing.T) {
	present := bus.Hello{NodeID: "n1", Seed: bus.EncodeSeed(nil)}.Encode()
	earlier := present[:len(present)-10] // without Seed and the later fields
	for _, c := range []struct {
		hello []byte
		seed  func(context.Context) (*fsm.Machine, error)
		want  string
	}{{earlier, emptySeed, "n1 runs an earlier release"}, {earlier, nil, "found 2 of 2"}, {present, emptySeed, "found 2 of 2"}} {
		peer, err := bus.DecodeHello(c.hello)
		if err != nil {
			t.Fatal(err)
		}
		f := &Coordinator{Deps: Deps{Env: &base.Env{NodeID: "n2"}, Dir: &datadir.Dir{}, BootstrapExpect: 2, Seed: c.seed}}
		_, _, err = f.try(&discovery{self: "n2", newNodes: []*bus.Link{{Peer: peer}}})
		if promised := f.promise("n1"); !strings.Contains(err.Error(), c.want) || promised == errors.Is(err, errDisagreement) {
			t.Errorf("got %q, want %q; it promises: %v", err, c.want, promised)
		}
	}
}
