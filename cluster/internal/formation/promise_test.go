package formation

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/member"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// If a paused cluster returns with more replicas, the new ones may start first. They must not found a second cluster.
func TestOnlyFirstReplicasFound(t *testing.T) {
	for id, want := range map[string]bool{"db-2": true, "db-3": false} {
		f := &Formation{Deps: Deps{Env: &base.Env{NodeID: id}, Dir: &datadir.Dir{}, Scale: member.Scale{Set: "db"}, BootstrapExpect: member.MinReplicas}}
		_, _, err := f.try(&discovery{self: id})
		if got := f.promise("db-0"); got != want || strings.Contains(err.Error(), "only the first 3") == want {
			t.Errorf("%s promises: got %v, want %v; it says %q", id, got, want, err)
		}
	}
}

func TestNoPromiseToFounderWithoutSeed(t *testing.T) {
	for _, request := range [][]byte{nil, {0}, {1}} { // an earlier release sends no flag
		seed := func(context.Context) (*fsm.Machine, error) { return fsm.New(), nil }
		f := &Formation{Deps: Deps{Env: &base.Env{Log: slog.New(slog.DiscardHandler)}, Dir: &datadir.Dir{}, Seed: seed}, clear: true}
		var e wire.Encoder
		e.String("n1")
		answer, err := f.handlePromise(&wire.Decoder{Buf: append(e.Buf, request...)})()
		if d := (wire.Decoder{Buf: answer}); err != nil || d.Bool() != bytes.Equal(request, []byte{1}) {
			t.Errorf("to a founder with the flag %v: %v, %v", request, answer, err)
		}
	}
}
