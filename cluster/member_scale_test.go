package cluster

import (
	"context"
	"strings"
	"testing"

	"holdfast/cluster/internal/member"
)

// replicaNode returns a node of a StatefulSet that has not been opened.
func replicaNode(id string) *Node {
	n := &Node{config: Config{BootstrapExpect: member.MinReplicas, Replicas: func(context.Context) (int, error) { return 7, nil }}}
	n.identity.NodeID, n.formation = id, &formation{n: n}
	return n
}

func TestScaleNeedsOrchestrator(t *testing.T) {
	n := replicaNode("my-db-1")
	if !n.scale().Excludes(3, "my-db-3") {
		t.Error("three replicas have room for a fourth node")
	}
	n.config.Replicas = nil
	if n.scale().Excludes(3, "my-db-3") {
		t.Error("a node without an orchestrator excludes another")
	}
}

// If a paused cluster returns with more replicas, the new ones may start first. They must not found a second cluster.
func TestOnlyFirstReplicasFound(t *testing.T) {
	for id, want := range map[string]bool{"db-2": true, "db-3": false} {
		f := replicaNode(id).formation
		_, _, err := f.try(&discovery{self: id})
		if got := f.promise("db-0"); got != want || strings.Contains(err.Error(), "only the first 3") == want {
			t.Errorf("%s promises: got %v, want %v; it says %q", id, got, want, err)
		}
	}
}
