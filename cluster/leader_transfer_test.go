package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/storage"
	"holdfast/fsm/wire"
)

// A certain node can be made the leader. Writes only wait meanwhile.
func TestLead(t *testing.T) { synctest.Test(t, testLead) }

func testLead(t *testing.T) {
	c := newCluster(t, 3, undisturbed)
	var written atomic.Int64
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for i := int64(1); ; i++ {
			select {
			case <-stop:
				return
			default:
			}
			if got, want := c.write(int(i%3), "INCR n"), fmt.Sprintf(":%d\r\n", i); got != want {
				t.Errorf("increment %d: %q", i, got)
				return
			}
			written.Store(i)
		}
	}()
	i := c.leader()
	for round := range 6 {
		i = (i + 1) % 3 // the former leader may not know yet that it was replaced
		if err := c.nodes[i].Lead(context.Background()); err != nil {
			t.Fatalf("round %d: n%d: %v", round, i+1, err)
		}
		if !c.nodes[i].leader.IsSelf() {
			t.Errorf("round %d: n%d does not lead", round, i+1)
		}
		if err := c.nodes[i].Lead(context.Background()); !errors.Is(err, ErrLeads) {
			t.Errorf("at the leader: %v", err)
		}
		before := written.Load()
		c.eventually(func() error {
			if written.Load() == before {
				return errors.New("nothing was written under the new leader")
			}
			return nil
		})
	}
	close(stop)
	<-done
}

// Without a majority no node becomes the leader.
func TestLeadAlone(t *testing.T) { synctest.Test(t, testLeadAlone) }

func testLeadAlone(t *testing.T) {
	c := newCluster(t, 3, func(config *Config) { config.CommitTimeout = time.Second })
	last := (c.leader() + 1) % 3
	for i := range 3 {
		if i != last {
			c.stop(i)
		}
	}
	n := c.nodes[last]
	c.eventually(func() error { // it leads until it notices that the others are gone
		if err := n.Lead(context.Background()); !errors.Is(err, ErrNoLeader) {
			return fmt.Errorf("got %v, want %w", err, ErrNoLeader)
		}
		return nil
	})
}

// After a shutdown raft may accept a transfer and never answer.
func TestTransferAfterClose(t *testing.T) { synctest.Test(t, testTransferAfterClose) }

func testTransferAfterClose(t *testing.T) {
	c := newCluster(t, 3, nil)
	i := c.leader()
	n := c.nodes[i]
	heir := c.config((i + 1) % 3).ID
	c.stop(i)
	ended := make(chan error, 10)
	go func() {
		for range cap(ended) {
			ended <- transferTo(n, heir)
		}
	}()
	for range cap(ended) {
		select {
		case err := <-ended:
			if !errors.Is(err, ErrClosed) {
				t.Errorf("got %v, want %v", err, ErrClosed)
			}
		case <-time.After(time.Minute):
			t.Fatal("a transfer never ended")
		}
	}
}

// stallingDisk stalls the log of one node: every fsync of it waits for end. Then it fails with err, if
// there is one.
type stallingDisk struct {
	node atomic.Pointer[string] // its directory
	end  chan struct{}
	err  error
}

type stallingFile struct {
	storage.File
	path string
	disk *stallingDisk
}

// alter puts a node on the disk.
func (d *stallingDisk) alter(config *Config) { config.FS = stallingFS{config.FS, d} }

type stallingFS struct {
	storage.FS
	disk *stallingDisk
}

func (s stallingFS) Open(path string, flag int) (storage.File, error) {
	f, err := s.FS.Open(path, flag)
	return stallingFile{f, path, s.disk}, err
}

func (f stallingFile) Datasync() error {
	if node := f.disk.node.Load(); node != nil && strings.HasPrefix(f.path, *node) && filepath.Ext(f.path) == ".wal" {
		<-f.disk.end
		if f.disk.err != nil {
			return f.disk.err
		}
	}
	return f.File.Datasync()
}

// If the next leader's log does not catch up, the leader does not hand over and keeps working.
func TestTransferToStalled(t *testing.T) { synctest.Test(t, testTransferToStalled) }

func testTransferToStalled(t *testing.T) {
	disk := &stallingDisk{end: make(chan struct{})}
	c, _ := newNetworkedCluster(t, DefaultConfig().ElectionTimeout, disk.alter)
	t.Cleanup(func() { close(disk.end) })
	lead := c.leader()
	leader, heir := c.nodes[lead], c.config((lead+1)%3)
	c.write(lead, "SET k v")
	c.same()
	disk.node.Store(&heir.Dir)
	c.write(lead, "SET k w")
	for range 2 {
		if err := transferTo(leader, heir.ID); err == nil {
			t.Fatal("a node leads whose log has stalled")
		}
	}
	if err := leader.group.Raft().Barrier(0).Error(); err != nil {
		t.Errorf("the leader takes no more entries: %v", err)
	}
}

// Raft's flag for a transfer outlives the term. Whether it sticks depends on a random select inside raft, so the test sets it.
func TestStuckTransferEndsNode(t *testing.T) { synctest.Test(t, testStuckTransferEndsNode) }

func testStuckTransferEndsNode(t *testing.T) {
	c := newCluster(t, 3, nil)
	i := c.leader()
	n, heir := c.nodes[i], (i+1)%3
	c.eventually(func() error { // this starts the node's watch
		c.lead(i)
		return transferTo(n, c.config(heir).ID)
	})
	flag := (*int32)(reflect.ValueOf(n.group.Raft()).Elem().FieldByName("leaderState").FieldByName("leadershipTransferInProgress").Addr().UnsafePointer())
	c.eventually(func() error {
		if !atomic.CompareAndSwapInt32(flag, 0, 1) {
			return errors.New("the transfer has not ended")
		}
		return nil
	})
	c.eventually(func() error { // only a leader notices
		if n.env.IsClosing() {
			return nil
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		return fmt.Errorf("the node runs on, and takes no writes; asked to lead: %v", n.Lead(ctx))
	})
	c.nodes[i] = nil
	if err := n.Close(); !errors.Is(err, ErrTransferStuck) {
		t.Errorf("got %v, want %v", err, ErrTransferStuck)
	}
	if got := c.write(heir, "SET k v"); got != "+OK\r\n" {
		t.Errorf("got %q", got)
	}
}

// transferTo asks a node to hand over, as Lead at another node does.
func transferTo(n *Node, id string) error {
	var e wire.Encoder
	e.String(id)
	_, err := n.bus.CallSelf(rpc.Lead, e.Buf)
	return err
}
