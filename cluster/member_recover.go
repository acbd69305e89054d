package cluster

import (
	"fmt"
	"hash/crc32"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/loghistory"
	"holdfast/cluster/internal/snapshot"
	"holdfast/cluster/storage"
	"holdfast/fsm"
)

// Remains is the data that a stopped node holds of a cluster that has permanently lost its majority. Recover turns it
// into a new cluster with only this node.
type Remains struct {
	NodeID    string
	ClusterID string // id of the lost cluster

	// Interrupted is true if an earlier Recover did not finish. The only thing to do then is to call Recover again, and
	// the fields below are empty.
	Interrupted bool

	Members   []raft.Server
	Term      uint64 // term of the last entry in the log
	Index     uint64
	LastWrite time.Time // time of the last entry, by the cluster's clock
	Keys      int
	Diverged  bool // whether the node had found its data to differ from the majority's

	// Superseded is the reason for which the cluster has barred this data directory from voting again, or "" if it has
	// not.
	Superseded string

	directory string
	committed loghistory.Position
	peers     []string // the members' bus addresses, as recorded when the directory was superseded
	recovery  *storage.Recovery
	machine   *fsm.Machine
	checksums []uint32 // of the entries after the snapshot
}

// OpenRemains reads the data directory of a stopped node without changing it. The caller must close the result.
func OpenRemains(dir string, log *slog.Logger) (*Remains, error) {
	config := DefaultConfig()
	config.Dir, config.Logger = dir, log
	return openRemains(&config)
}

func openRemains(config *Config) (*Remains, error) {
	recovery, err := storage.OpenRecovery(config.storage())
	if err != nil {
		return nil, err
	}
	id := recovery.Identity
	r := &Remains{NodeID: id.NodeID, ClusterID: id.ClusterID, recovery: recovery, machine: fsm.New()}
	switch {
	case id.Replaces != "":
		r.ClusterID, r.Interrupted = id.Replaces, true
	case id.ClusterID == "":
		err = fmt.Errorf("node %q has never been a member of a cluster: it has no data", id.NodeID)
	default:
		var marker *storage.Superseded
		marker, err = storage.LoadSuperseded(config.storage(), id.ClusterID)
		if marker != nil {
			r.Superseded, r.peers = marker.Reason, marker.Members
		}
		if err == nil {
			err = r.read()
		}
	}
	if err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// Setting returns a replicated setting, and false if it was never set.
func (r *Remains) Setting(name string) (string, bool) { return r.machine.Setting(name) }

// End returns the index and the time of the last entry in the log.
func (r *Remains) End() (index uint64, at time.Time) { return r.Index, r.LastWrite }

// Checksum returns the CRC-32 of a log entry's data, or false unless the log has that entry after its snapshot.
func (r *Remains) Checksum(index uint64) (uint32, bool) {
	fromEnd := r.Index - index
	if index > r.Index || fromEnd >= uint64(len(r.checksums)) {
		return 0, false
	}
	return r.checksums[len(r.checksums)-1-int(fromEnd)], true
}

// RepeatRevokes is fsm.Machine.RepeatRevokes for the state that Recover will store.
func (r *Remains) RepeatRevokes(other fsm.Revokes) int { return r.machine.RepeatRevokes(other) }

// Close releases the data directory, so that the node can start again.
func (r *Remains) Close() error { return r.recovery.Close() }

// Voters returns the ids of the members that could vote, sorted.
func (r *Remains) Voters() (ids []string) {
	for _, server := range r.Members {
		if server.Suffrage == raft.Voter {
			ids = append(ids, string(server.ID))
		}
	}
	slices.Sort(ids)
	return ids
}

// Bus returns the bus address that the cluster's configuration records for this node, or the node's id if there is
// none.
func (r *Remains) Bus() string {
	for _, server := range r.Members {
		if string(server.ID) == r.NodeID {
			return consensus.BusOf(server)
		}
	}
	return r.NodeID
}

// NeedsOthers reports whether the node needs other nodes to become the leader. If it does not, there is nothing to
// recover.
func (r *Remains) NeedsOthers() bool {
	voters := r.Voters()
	return r.Superseded != "" || len(voters) != 1 || voters[0] != r.NodeID
}

func (r *Remains) read() error {
	disk, err := r.recovery.Read()
	if err != nil {
		return err
	}
	defer disk.Close()
	r.directory, err = disk.DirectoryID("")
	if err != nil {
		return err
	}
	_, r.committed = disk.History()
	if err := r.readSnapshot(disk.Snapshots); err != nil {
		return err
	}
	if err := r.readLog(disk.Log); err != nil {
		return err
	}
	if r.Index == 0 {
		return fmt.Errorf("node %q has no data: it was only about to become a member", r.NodeID)
	}
	for db := range r.machine.Databases() {
		keys, _ := r.machine.Keys(db)
		r.Keys += keys
	}
	r.LastWrite, r.Diverged = time.UnixMilli(int64(r.machine.Clock())), disk.Diverged()
	return nil
}

func (r *Remains) readSnapshot(snapshots raft.SnapshotStore) error {
	list, err := snapshots.List()
	if err != nil || len(list) == 0 {
		return err
	}
	newest, state, err := snapshots.Open(list[0].ID)
	if err != nil {
		return err
	}
	defer state.Close()
	if err := r.machine.Restore(state); err != nil {
		return fmt.Errorf("restore snapshot %s: %w", newest.ID, err)
	}
	r.Term, r.Index, r.Members = newest.Term, newest.Index, newest.Configuration.Servers
	return nil
}

// readLog applies all log entries after the snapshot, including the last ones, since nobody can tell any more which of
// those were committed.
func (r *Remains) readLog(log raft.LogStore) error {
	last, err := log.LastIndex()
	if err != nil {
		return err
	}
	for r.Index < last {
		var entry raft.Log
		if err := log.GetLog(r.Index+1, &entry); err != nil {
			return fmt.Errorf("entry %d of the log: %w", r.Index+1, err)
		}
		switch entry.Type {
		case raft.LogCommand:
			if err := fsm.CheckEntry(entry.Data); err != nil {
				return fmt.Errorf("entry %d of the log: %w", entry.Index, err)
			}
			r.machine.Apply(entry.Index, entry.Data)
		case raft.LogConfiguration:
			r.Members = raft.DecodeConfiguration(entry.Data).Servers
		}
		r.Term, r.Index = entry.Term, entry.Index
		r.checksums = append(r.checksums, crc32.ChecksumIEEE(entry.Data))
	}
	return nil
}

// Recover makes this node the only member of a new cluster that has all of its data, and returns the new cluster's id.
// It calls replaceSecret at a point at which the node cannot start yet. An interrupted Recover can be called again,
// which may call replaceSecret again too.
func (r *Remains) Recover(replaceSecret func() error) (clusterID string, err error) {
	if !r.Interrupted {
		clusterID = successorID(r.ClusterID)
		r.leaveCluster(clusterID)
		r.machine.RecordRestore()
		if err := r.recovery.Prepare(clusterID, r.Term, r.writeSnapshot); err != nil {
			return "", fmt.Errorf("nothing was changed: %w", err)
		}
		if err := r.recovery.Commit(clusterID); err != nil {
			return "", err
		}
		r.Interrupted = true
	}
	return r.recovery.Identity.ClusterID, r.recovery.Finish(replaceSecret)
}

// OldDir returns the directory to which Recover moves the lost cluster's files.
func (r *Remains) OldDir() string { return r.recovery.OldDir(r.ClusterID) }

// leaveCluster records the new cluster id in the recovered state, and removes the registrations of all nodes and
// agents, by applying synthetic log entries.
func (r *Remains) leaveCluster(clusterID string) {
	at := r.machine.Clock()
	entries := [][]byte{fsm.AppendFormed(nil, at, clusterID)}
	for _, id := range slices.Sorted(maps.Keys(r.machine.RegisteredNodes())) {
		entries = append(entries, fsm.AppendDeparture(nil, at, id))
	}
	for _, entry := range entries {
		r.Index++
		r.machine.Apply(r.Index, entry)
	}
}

func (r *Remains) writeSnapshot(disk *storage.Storage) error {
	// This node's recorded bus address may be outdated, and lacks the id of the new data directory. The node corrects
	// its address in the Raft configuration once it leads.
	self := raft.Server{ID: raft.ServerID(r.NodeID), Address: consensus.MemberAddress(r.Bus(), "")}
	alone := raft.Configuration{Servers: []raft.Server{self}}
	_, transport := raft.NewInmemTransport(self.Address) // raft needs a transport here only to encode the address
	defer transport.Close()
	sink, err := disk.Snapshots.Create(raft.SnapshotVersionMax, r.Index, r.Term, alone, 1, transport)
	if err != nil {
		return err
	}
	file := snapshot.File{Snapshot: r.machine.Snapshot()}
	defer file.Release()
	return file.Persist(sink)
}
