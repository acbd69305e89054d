package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/internal/member"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// replicaSet is a cluster under an orchestrator. Its nodes are db-0 to db-6.
type replicaSet struct {
	*testCluster
	replicas atomic.Int64 // negative: the orchestrator does not answer
}

func newReplicaSet(t *testing.T, replicas int) *replicaSet {
	s := &replicaSet{testCluster: newSite(t)}
	s.nodes = make([]*Node, 7)
	for range s.nodes {
		s.bus = append(s.bus, s.newAddress())
	}
	s.alter = func(c *Config) {
		c.ID, c.BootstrapExpect = fmt.Sprint("db-", slices.Index(s.bus, c.Bus)), member.MinReplicas
		c.Replicas = func(context.Context) (int, error) {
			if count := s.replicas.Load(); count >= 0 {
				return int(count), nil
			}
			return 0, errors.New("no answer")
		}
	}
	t.Cleanup(func() { s.scale(0) })
	s.scale(replicas)
	s.await(replicas)
	return s
}

// scale starts and stops nodes all at once, as a StatefulSet with the policy Parallel does.
func (s *replicaSet) scale(replicas int) {
	s.replicas.Store(int64(replicas))
	var stopping sync.WaitGroup
	for i, n := range s.nodes {
		if i >= replicas {
			stopping.Go(func() { s.stop(i) })
		} else if n == nil {
			s.start(i)
		}
	}
	stopping.Wait()
}

// await waits until the members are so many voters. It reopens nodes that ask for that, as the binary does.
func (s *replicaSet) await(voters int) {
	s.t.Helper()
	s.eventually(func() (err error) {
		for i, n := range s.nodes {
			if n == nil {
				continue
			}
			if n.env.IsClosing() && errors.Is(n.Close(), ErrRejoin) {
				s.start(i)
			}
			if status := n.Status(); status.Voters != voters || len(status.Members) != voters || n.Ready() != nil {
				err = fmt.Errorf("db-%d: %d voters of %d members, want %d; %v", i, status.Voters, len(status.Members), voters, n.Ready())
			}
		}
		return err
	})
}

// Four of seven nodes stop at once, the leader among them, and later return with their directories.
func TestScaleBothWays(t *testing.T) { synctest.Test(t, testScaleBothWays) }

func testScaleBothWays(t *testing.T) {
	s := newReplicaSet(t, 7)
	ctx, stop := context.WithCancel(t.Context())
	var counting sync.WaitGroup
	defer counting.Wait()
	defer stop()
	first := s.nodes[0]
	counting.Go(func() {
		for want := int64(1); ctx.Err() == nil; want++ {
			replies, err := first.Write(context.Background(), []fsm.Request{{Calls: []fsm.Call{call("INCR k")}}}, 1<<20)
			if err != nil || string(replies[0]) != string(fsm.Int(want)) {
				t.Errorf("increment %d: %q, %v", want, replies, err)
				return
			}
			time.Sleep(5 * time.Millisecond)
		}
	})
	for _, replicas := range []int{3, 7, 5, 3, 5} {
		if last := s.nodes[s.replicas.Load()-1]; !last.leader.IsSelf() {
			s.eventually(func() error { return last.Lead(ctx) })
		}
		s.scale(replicas)
		s.await(replicas)
		s.eventually(func() error {
			if aside, _ := s.disk.Glob(filepath.Join(s.dir, "*", "superseded*")); aside != nil {
				return fmt.Errorf("old files are left: %v", aside)
			}
			return nil
		})
	}
	stop()
	counting.Wait()
	s.same()
}

func TestScaleRemovesOnlyWhatIsCertain(t *testing.T) {
	synctest.Test(t, testScaleRemovesOnlyWhatIsCertain)
}

func testScaleRemovesOnlyWhatIsCertain(t *testing.T) {
	s := newReplicaSet(t, 5)
	s.write(0, "SET k v")
	s.scale(0)
	s.scale(5)
	s.await(5)
	if aside, _ := s.disk.Glob(filepath.Join(s.dir, "*", "superseded*")); aside != nil {
		t.Errorf("after a pause, nodes have rejoined: %v", aside)
	}

	s.stop(3)
	s.stop(4)
	for _, replicas := range []int64{-1, 0, 1, 2, 5} {
		s.replicas.Store(replicas)
		time.Sleep(7 * time.Second) // the leader has asked for the count, or given that up
		s.await(5)
	}
	s.replicas.Store(3)
	s.await(3)
	if got := s.read(2, "GET k"); got != string(fsm.BulkString("v")) {
		t.Errorf("GET k: %q", got)
	}
}

// With two of the three remaining nodes down, a removal would stop the cluster.
func TestScaleKeepsAQuorum(t *testing.T) { synctest.Test(t, testScaleKeepsAQuorum) }

func testScaleKeepsAQuorum(t *testing.T) {
	s := newReplicaSet(t, 5)
	s.stop(0)
	s.stop(1)
	s.write(2, "SET k v")
	leader, id := s.leader(), "db-3"
	if leader == 3 {
		id = "db-4"
	}
	var leave wire.Encoder
	leave.String(id)
	leave.Uint(3)
	if _, err := s.nodes[leader].bus.CallSelf(rpc.Leave, leave.Buf); err == nil || !strings.Contains(err.Error(), "only 2 of 4 voters") {
		t.Fatalf("removal of %s: %v", id, err)
	}
	s.write(2, "SET k w")
	s.scale(3)
	s.await(3)
}
