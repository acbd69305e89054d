package snapshot

import (
	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/priority"
	"holdfast/cluster/storage"
	"holdfast/fsm"
)

// Begin returns a snapshot of the state machine for raft to persist. The caller holds the lock of the replica.Replica.
func (s *Scheduler) Begin() raft.FSMSnapshot {
	s.holdsSnapshot.Store(true)
	return heldSnapshot{File{s.Machine.Snapshot()}, s}
}

// File adapts an fsm.Snapshot to the interface raft.FSMSnapshot.
type File struct{ *fsm.Snapshot }

// Persist writes the snapshot to sink on a low-priority thread. It closes the sink after success, and cancels it after
// an error.
func (s File) Persist(sink raft.SnapshotSink) (err error) {
	priority.Low(func() { _, err = s.WriteTo(sink) })
	if err != nil {
		sink.Cancel()
		return err
	}
	return sink.Close()
}

// heldSnapshot is a File that tells the Scheduler when raft has released it.
type heldSnapshot struct {
	File
	owner *Scheduler
}

// Persist writes the snapshot, with pauses that leave the disk to the log (see Scheduler.pace). It then recomputes how
// many entries must stay in the log for KeepLog, because the log has grown meanwhile.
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

// Release frees the snapshot, and ends any pause in AwaitMemory. Raft calls it when the snapshot has been written or
// has failed.
func (s heldSnapshot) Release() {
	s.File.Release()
	s.owner.holdsSnapshot.Store(false)
}
