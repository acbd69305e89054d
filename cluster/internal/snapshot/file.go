package snapshot

import (
	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/priority"
	"holdfast/cluster/storage"
	"holdfast/fsm"
)

// Begin returns a snapshot of the machine for raft. The caller holds the replica's lock.
func (s *Scheduler) Begin() raft.FSMSnapshot {
	s.holdsSnapshot.Store(true)
	return heldSnapshot{File{s.Machine.Snapshot()}, s}
}

// File is the raft.FSMSnapshot that writes a fsm.Snapshot.
type File struct{ *fsm.Snapshot }

// Persist writes with low priority, and closes or cancels the sink.
func (s File) Persist(sink raft.SnapshotSink) (err error) {
	priority.Low(func() { _, err = s.WriteTo(sink) })
	if err != nil {
		sink.Cancel()
		return err
	}
	return sink.Close()
}

// heldSnapshot tells the scheduler when raft no longer needs the snapshot.
type heldSnapshot struct {
	File
	owner *Scheduler
}

// Persist also counts the entries of KeepLog again, since the log has grown meanwhile.
func (s heldSnapshot) Persist(sink raft.SnapshotSink) error {
	storage.Pace(sink, s.owner.pace)
	if err := s.File.Persist(sink); err != nil {
		return err
	}
	if s.owner.kept() == 0 {
		return nil
	}
	return s.owner.setTrailing(s.owner.Group.Raft())
}

// Release is called by raft when the snapshot is written, or has failed.
func (s heldSnapshot) Release() {
	s.File.Release()
	s.owner.holdsSnapshot.Store(false)
}
