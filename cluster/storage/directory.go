package storage

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"

	"holdfast/cluster/internal/loghistory"
)

// Names of the files that hold small records. These records are not keys of the stable store, because the release of
// cluster version 2 treats an unknown key as damage, and must be able to open the directory while the cluster version
// is held back.
const (
	directoryFile  = "directory"  // the directory's identity; in RaftDir, so that it is moved or lost with the log and the vote
	admittedFile   = "admitted"   // the cluster's log index at this directory's admission; in RaftDir
	peersFile      = "peers"      // the log positions seen at the other members; in RaftDir
	committedFile  = "committed"  // the log's history up to the last committed entry; in RaftDir
	provenanceFile = "provenance" // whose snapshots the state stems from, and any dispute about it; in RaftDir
	supersededFile = "superseded" // the Superseded record; outside RaftDir, so that it stays when RaftDir is moved aside
)

// NewDirectoryID returns a random identity for the data directory of a node that is about to be admitted.
func NewDirectoryID() string { return fmt.Sprintf("%016x", rand.Uint64()) }

// DirectoryID returns the identity of this directory's log and vote. If none is stored yet, it stores and returns the
// id passed in.
func (s *Storage) DirectoryID(adopt string) (id string, err error) {
	path := filepath.Join(s.dir, directoryFile)
	err = readRecord(s.fs, path, &id)
	if errors.Is(err, fs.ErrNotExist) {
		return adopt, writeRecord(s.fs, path, adopt)
	}
	return id, err
}

// AdmittedAt returns the index that the cluster's log had reached when this directory was admitted. If none is stored
// yet, it returns the index passed in, and stores that index unless it is 0.
func (s *Storage) AdmittedAt(adopt uint64) (index uint64, err error) {
	path := filepath.Join(s.dir, admittedFile)
	err = readRecord(s.fs, path, &index)
	switch {
	case !errors.Is(err, fs.ErrNotExist):
		return index, err
	case adopt == 0:
		return 0, nil
	}
	return adopt, writeRecord(s.fs, path, adopt)
}

// Position returns the stored Raft term, and the last index in the log or in a snapshot.
func (s *Storage) Position() (term, last uint64, err error) {
	if s.Stable.has(termKey) {
		term, err = s.Stable.GetUint64(termKey)
		if err != nil {
			return 0, 0, err
		}
	}
	last, err = s.Log.LastIndex()
	if err != nil {
		return 0, 0, err
	}
	snapshots, err := s.Snapshots.List()
	if len(snapshots) > 0 {
		last = max(last, snapshots[0].Index)
	}
	return term, last, err
}

// SavePeers durably stores, as JSON, the log positions that the node has seen at the other members.
func (s *Storage) SavePeers(peers any) error {
	return writeRecord(s.fs, filepath.Join(s.dir, peersFile), peers)
}

// LoadPeers decodes into peers what SavePeers has stored. It leaves peers unchanged if nothing was stored.
func (s *Storage) LoadPeers(peers any) error {
	if err := readRecord(s.fs, filepath.Join(s.dir, peersFile), peers); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// SaveProvenance durably stores, as JSON, what the node knows about the origin of its state. It must not run
// concurrently with itself.
func (s *Storage) SaveProvenance(record any) error {
	err := writeRecord(s.fs, filepath.Join(s.dir, provenanceFile), record)
	if noRoom(err) {
		s.snapshotHadNoRoom.Store(true) // the node installs no snapshot without this record
	}
	return err
}

// LoadProvenance decodes into record what SaveProvenance has stored. It leaves record unchanged if nothing was stored.
func (s *Storage) LoadProvenance(record any) error {
	if err := readRecord(s.fs, filepath.Join(s.dir, provenanceFile), record); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Superseded records that a member must not vote with its present files again. The files stay in place until the
// cluster has readmitted the node, so that Recovery can still use them if that never happens.
type Superseded struct {
	ClusterID string
	Reason    string
	Members   []string // bus addresses of the members that the node asks for readmission
	Aside     string   // the subdirectory to which SetAside moves the superseded files

	// Committed is the last entry that the superseded files had committed, and Witnessed the last that the refusing
	// node had. The node may replace its files only under a leader that has both.
	Committed, Witnessed loghistory.Position `json:",omitzero"`
}

// Supersede writes a Superseded record without committed positions to a member's data directory.
func Supersede(c Config, clusterID, reason string, members []string) error {
	return Superseded{ClusterID: clusterID, Reason: reason, Members: members}.Save(c)
}

// Save durably writes the record to a member's data directory, with a new random name for Aside.
func (s Superseded) Save(c Config) error {
	s.Aside = "superseded-" + NewDirectoryID()[:8]
	return writeRecord(c.FS, filepath.Join(c.Dir, supersededFile), s)
}

// LoadSuperseded returns the data directory's Superseded record, or nil if it has none for this cluster.
func LoadSuperseded(c Config, clusterID string) (*Superseded, error) {
	var record Superseded
	err := readRecord(c.FS, filepath.Join(c.Dir, supersededFile), &record)
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && record.ClusterID != clusterID:
		return nil, nil
	case err != nil:
		return nil, err
	}
	return &record, nil
}

// SetAside moves the superseded files into the subdirectory Aside, which becomes a data directory of its own. It can be
// repeated after a crash, and then does not touch the files that an unfinished admission has created in their place.
func (s *Superseded) SetAside(c Config, id Identity) error {
	old := c
	old.Dir = filepath.Join(c.Dir, s.Aside)
	from, to := filepath.Join(c.Dir, RaftDir), filepath.Join(old.Dir, RaftDir)
	if _, err := c.FS.Size(to); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := c.FS.MkdirAll(old.Dir); err != nil {
		return err
	}
	if err := id.Save(old); err != nil {
		return err
	}
	if err := c.FS.Rename(from, to); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return errors.Join(c.FS.SyncDir(old.Dir), c.FS.SyncDir(c.Dir))
}

// ClearSuperseded durably removes the data directory's Superseded record, if there is one.
func ClearSuperseded(c Config) error {
	err := c.FS.Remove(filepath.Join(c.Dir, supersededFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	}
	return c.FS.SyncDir(c.Dir)
}

// writeRecord atomically replaces the file at path with two lines: the record as JSON, and its checksum.
func writeRecord(disk FS, path string, record any) error {
	data, err := json.Marshal(record)
	if err != nil {
		return err
	}
	return writeFileSync(disk, path, fmt.Appendf(data, "\n%s\n", hexChecksum(data)))
}

func readRecord(disk FS, path string, record any) error {
	content, err := readFile(disk, path)
	if err != nil {
		return err
	}
	data, sum, _ := bytes.Cut(content, []byte("\n"))
	if string(sum) != hexChecksum(data)+"\n" || json.Unmarshal(data, record) != nil {
		return errDamaged("%s is damaged", path)
	}
	return nil
}
