package cluster

import (
	"context"
	"strings"
	"testing"
)

// replicaNode returns a node of a StatefulSet that has not been opened.
func replicaNode(id string) *Node {
	n := &Node{config: Config{BootstrapExpect: minReplicas, Replicas: func(context.Context) (int, error) { return 7, nil }}}
	n.identity.NodeID, n.formation = id, &formation{n: n}
	return n
}

func TestExcludedReplicas(t *testing.T) {
	s := scaling{replicaNode("my-db-1")}
	for _, test := range []struct {
		replicas int
		id       string
		want     bool
	}{
		{3, "my-db-2", false}, {3, "my-db-3", true}, {5, "my-db-4", false}, {5, "my-db-10", true},
		{0, "my-db-4", false}, {1, "my-db-4", false}, {2, "my-db-2", false}, {2, "my-db-4", false},
		{3, "other-4", false}, {3, "my-db-04", false}, {3, "my-db-+4", false}, {3, "my-db", false}, {3, "4", false}, {3, "", false},
	} {
		if got := s.excludes(test.replicas, test.id); got != test.want {
			t.Errorf("%d replicas exclude %q: got %v, want %v", test.replicas, test.id, got, test.want)
		}
	}
	if s.n.config.Replicas = nil; s.excludes(3, "my-db-3") {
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
