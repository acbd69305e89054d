package snapshot

import (
	"testing"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"holdfast/cluster/internal/priority"
	"holdfast/fsm"
)

// A snapshot is written with low priority.
func TestSnapshotPriority(t *testing.T) {
	sink := &prioritySink{t: t}
	if err := (File{fsm.New().Snapshot()}).Persist(sink); err != nil {
		t.Fatal(err)
	}
	var low int
	priority.Low(func() { low = ownPriority(t) })
	if len(sink.seen) == 0 || sink.seen[0] != low {
		t.Errorf("written with priorities %v, want %d", sink.seen, low)
	}
}

// prioritySink records the priority of the threads that write to it.
type prioritySink struct {
	raft.SnapshotSink
	t    *testing.T
	seen []int
}

func (s *prioritySink) Write(p []byte) (int, error) {
	s.seen = append(s.seen, ownPriority(s.t))
	return len(p), nil
}

func (s *prioritySink) Close() error { return nil }

func ownPriority(t *testing.T) int {
	p, err := unix.Getpriority(unix.PRIO_PROCESS, 0)
	if err != nil {
		t.Error(err)
	}
	return p
}
