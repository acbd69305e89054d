// Package datadir owns a node's data directory: its lock, the identity that it records, and the storage that raft uses.
package datadir

import (
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"sync/atomic"

	"holdfast/cluster/internal/loghistory"
	"holdfast/cluster/storage"
	"holdfast/fsm"
)

// Dir is a node's data directory, locked against other processes, with its identity and its open storage.
type Dir struct {
	// ID, Superseded and AtStart do not change once Load has returned.
	ID         string              // identity of the directory; a node that is not yet a member will be admitted with it
	Superseded *storage.Superseded // non-nil if the files must not vote again, so that the node has to be readmitted
	AtStart    Position            // the log's position when the node started; zero if the node was not a member

	Storage *storage.Storage // set before Raft starts; other goroutines may use it only after they have seen Raft running
	Health  storage.Health

	config   storage.Config
	log      *slog.Logger
	lock     io.Closer
	identity storage.Identity       // the identity file's content when the directory was locked
	cluster  atomic.Pointer[string] // the cluster's id; nil until this node is a member
	admitted atomic.Uint64          // the value of AdmittedAt; it does not change once Raft runs
	version  atomic.Uint64          // the highest cluster version that the directory records
}

// Position says how far a node's log has come: its term, its last index, its history of leaders' terms (see package
// loghistory), and its last committed entry.
type Position struct {
	Term, LastIndex uint64
	History         loghistory.History
	Committed       loghistory.Position
}

// Lock locks a data directory and reads its identity. nodeID is the node id that the directory must have, or "" to
// accept any.
func Lock(config storage.Config, nodeID string) (*Dir, error) {
	lock, err := config.FS.Lock(config.Dir)
	if err != nil {
		return nil, err
	}
	identity, err := storage.LoadIdentity(config, nodeID)
	if err != nil {
		lock.Close()
		return nil, err
	}
	d := &Dir{ID: storage.NewDirectoryID(), config: config, log: config.Logger.With("node", identity.NodeID), lock: lock, identity: identity}
	d.version.Store(identity.ClusterVersion)
	return d, nil
}

// Load opens the storage of a node that is a member. It opens nothing for a node that is not a member, or whose files
// are superseded: such a node gets new files from Create when it is admitted.
func (d *Dir) Load() (err error) {
	if !d.WasMember() {
		return nil
	}
	d.Superseded, err = storage.LoadSuperseded(d.config, d.identity.ClusterID)
	if err != nil {
		return err
	}
	if d.Superseded != nil {
		d.log.Warn("this data directory must not vote again; rejoining as a new node", "reason", d.Superseded.Reason)
		return nil
	}
	d.cluster.Store(&d.identity.ClusterID)
	d.Storage, err = storage.Open(d.config, d.ClusterID(), false, &d.Health)
	if err != nil {
		return err
	}
	if err := checkStored(d.Storage); err != nil {
		return fmt.Errorf("start from %s: %w", d.config.Dir, err)
	}
	d.ID, err = d.Storage.DirectoryID(d.ID)
	if err != nil {
		return err
	}
	admitted, err := d.Storage.AdmittedAt(0)
	if err != nil {
		return err
	}
	d.admitted.Store(admitted)
	d.AtStart.History, d.AtStart.Committed = d.Storage.History()
	d.AtStart.Term, d.AtStart.LastIndex, err = d.Storage.Position()
	return err
}

// Create creates the storage of a node that has just become a member of a cluster. It first moves any superseded files
// aside.
func (d *Dir) Create(clusterID string) (err error) {
	d.cluster.Store(&clusterID)
	if old := d.Superseded; old != nil {
		if err := old.SetAside(d.config, d.identity); err != nil {
			return fmt.Errorf("set the superseded files aside: %w", err)
		}
		advice := "remove them once this node is ready"
		if old.ClusterID != clusterID {
			advice = "keep them, since they may have writes that the recovered cluster lacks"
		}
		d.log.Warn("superseded files set aside; "+advice, "dir", filepath.Join(d.config.Dir, old.Aside))
	}
	// Remove the files of an earlier admission that ended in a crash; they have never been part of a cluster.
	if err := d.config.FS.RemoveAll(filepath.Join(d.config.Dir, storage.RaftDir)); err != nil {
		return err
	}
	d.Storage, err = storage.Open(d.config, clusterID, true, &d.Health)
	if err != nil {
		return err
	}
	if _, err := d.Storage.DirectoryID(d.ID); err != nil {
		return err
	}
	_, err = d.Storage.AdmittedAt(d.AdmittedAt())
	return err
}

// RecordMembership writes the cluster's id into the directory's identity, which makes the node's admission durable.
// After a crash before that, the node starts as a new node again.
func (d *Dir) RecordMembership() error {
	if d.WasMember() && d.Superseded == nil {
		return nil
	}
	id := d.identity
	id.ClusterID = d.ClusterID()
	if err := id.Save(d.config); err != nil {
		return err
	}
	return storage.ClearSuperseded(d.config)
}

// Path returns the directory's path, for messages.
func (d *Dir) Path() string { return d.config.Dir }

// NodeID returns the id of the node that the directory belongs to.
func (d *Dir) NodeID() string { return d.identity.NodeID }

// ClusterID returns the id of the node's cluster, or "" until the node is a member.
func (d *Dir) ClusterID() string {
	if id := d.cluster.Load(); id != nil {
		return *id
	}
	return ""
}

// WasMember reports whether the directory already belonged to a cluster when this process started.
func (d *Dir) WasMember() bool { return d.identity.ClusterID != "" }

// AdmittedAt returns the leader's last log index before this node's admission, or 0 if that is unknown.
func (d *Dir) AdmittedAt() uint64 { return d.admitted.Load() }

// NoteAdmission sets the log index that AdmittedAt returns. It must be called before Create, which stores the index.
func (d *Dir) NoteAdmission(index uint64) { d.admitted.Store(index) }

// RecordedVersion returns the cluster version that the directory records, or 0.
func (d *Dir) RecordedVersion() fsm.Version { return fsm.Version(d.version.Load()) }

// RecordVersion writes a cluster version to the directory, so that releases that do not support the version refuse to
// open it. It must succeed before any entry of that version is applied.
func (d *Dir) RecordVersion(v fsm.Version) error {
	if v < fsm.VersionRecorded || v <= d.RecordedVersion() {
		return nil
	}
	if err := storage.RecordVersion(d.config, uint64(v)); err != nil {
		return err
	}
	d.version.Store(uint64(v))
	return nil
}

// LoadUpgrade, SaveUpgrade and ClearUpgrade keep the directory's storage.Upgrade record.
func (d *Dir) LoadUpgrade() storage.Upgrade        { return storage.LoadUpgrade(d.config) }
func (d *Dir) SaveUpgrade(u storage.Upgrade) error { return u.Save(d.config) }
func (d *Dir) ClearUpgrade() error                 { return storage.ClearUpgrade(d.config) }

// MarkSuperseded records that the directory's files must not vote again, so that the node asks to be readmitted at its
// next start.
func (d *Dir) MarkSuperseded(record storage.Superseded) error {
	return d.Explain(record.Save(d.config))
}

// RemoveSuperseded deletes the superseded files that Create has moved aside.
func (d *Dir) RemoveSuperseded() error {
	return d.config.FS.RemoveAll(filepath.Join(d.config.Dir, d.Superseded.Aside))
}

// Explain names the directory's disk, and the remedy, in an error that comes from that disk: see storage.ExplainDisk.
func (d *Dir) Explain(err error) error { return storage.ExplainDisk(d.config.Dir, err) }

// Space returns the free and the total bytes of the directory's file system, or zeros if they are unknown.
func (d *Dir) Space() (free, size uint64) {
	fs, tells := d.config.FS.(interface {
		Space(string) (free, size uint64)
	})
	if !tells {
		return 0, 0
	}
	return fs.Space(d.config.Dir)
}

// Close closes the storage and unlocks the directory.
func (d *Dir) Close() {
	if d.Storage != nil {
		if err := d.Storage.Close(); err != nil {
			d.log.Warn("close storage", "error", err)
		}
	}
	d.lock.Close()
}
