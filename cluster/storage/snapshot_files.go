package storage

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"holdfast/fsm"
	"holdfast/fsm/crc"
)

// snapshotFiles is the directory of a snapshot in raft's FileSnapshotStore:
//
//	state.bin   the state, an RDB file
//	meta.json   index, term, members, and the size and CRC-64 of state.bin
//	meta.sum    the checksum of meta.json, which this package adds
//
// The directory gets its final name when all three are on disk.
type snapshotFiles struct {
	dir         string
	term, index uint64
}

// checkStart verifies at startup that the newest snapshot and the log together have everything that the node ever
// stored. Raft itself would start from an older snapshot, or from none, without checking that the log continues from
// there. A damaged snapshot is removed if the log has all of its entries. checkStart returns the index of the last
// entry, or 0 if there is none.
func checkStart(disk FS, dir string, log raft.LogStore, logger *slog.Logger) (uint64, error) {
	first, err := log.FirstIndex()
	if err != nil {
		return 0, fmt.Errorf("read the log in %s: %w", dir, err)
	}
	last, err := log.LastIndex()
	if err != nil {
		return 0, fmt.Errorf("read the log in %s: %w", dir, err)
	}
	snapshots, err := listSnapshots(disk, filepath.Join(dir, "snapshots"))
	if err != nil {
		return 0, err
	}
	var damage []error // what is wrong with each snapshot that is newer than the newest good one
	for _, s := range snapshots {
		err := s.check(disk)
		if err == nil {
			break
		}
		if !isDamage(err) {
			return 0, err
		}
		damage = append(damage, err)
	}
	var good uint64 // index of the last entry in the newest intact snapshot; 0 if there is none
	older := snapshots[len(damage):]
	if len(older) > 0 {
		good, older = older[0].index, older[1:]
	}
	switch {
	case len(damage) == 0 && first > good+1:
		return 0, errDamaged("%s: entries %d to %d are missing between the newest snapshot and the log", dir, good+1, first-1)
	case len(damage) > 0 && (first == 0 || first > good+1 || last < snapshots[0].index):
		return 0, damage[0]
	}
	for i, err := range damage {
		logger.Warn("removing a damaged snapshot: the log has all of its entries", "error", withoutAdvice(err))
		if err := disk.RemoveAll(snapshots[i].dir); err != nil {
			return 0, err
		}
	}
	return max(good, last), dropDamaged(disk, older, logger)
}

// dropDamaged removes each of the given older snapshots whose meta.json is damaged. Raft's store sorts snapshots by
// their meta.json when it removes the oldest, and could take a damaged one for the newest.
func dropDamaged(disk FS, older []snapshotFiles, logger *slog.Logger) error {
	for _, s := range older {
		if _, err := s.meta(disk); isDamage(err) {
			logger.Warn("removing a damaged snapshot: there is a newer one", "error", withoutAdvice(err))
			if err := disk.RemoveAll(s.dir); err != nil {
				return err
			}
		} else if err != nil {
			return err
		}
	}
	return nil
}

// unfinishedSuffix ends the directory name of a snapshot that is being written.
const unfinishedSuffix = ".tmp"

// dropUnfinished removes snapshots that were being written when the process ended. Raft does not
// remove them, and each may be as large as the keyspace.
func dropUnfinished(disk FS, dir string, logger *slog.Logger) error {
	names, err := disk.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if strings.HasSuffix(name, unfinishedSuffix) && name != upgradeFile {
			logger.Info("removing an unfinished snapshot", "name", name)
			if err := disk.RemoveAll(filepath.Join(dir, name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// listSnapshots returns the finished snapshots, the newest first. It relies only on their names,
// since a meta.json may be damaged.
func listSnapshots(disk FS, dir string) ([]snapshotFiles, error) {
	names, err := disk.List(dir)
	if err != nil {
		return nil, err
	}
	var list []snapshotFiles
	for _, name := range names {
		if s, ok := snapshotNamed(dir, name); ok {
			list = append(list, s)
		}
	}
	slices.SortFunc(list, func(a, b snapshotFiles) int {
		return cmp.Or(cmp.Compare(b.term, a.term), cmp.Compare(b.index, a.index), strings.Compare(b.dir, a.dir))
	})
	return list, nil
}

// snapshotNamed returns the snapshot with the given name in dir. ok is false if that is not the name of a finished
// snapshot, which is its term, its index and the time when it was taken.
func snapshotNamed(dir, name string) (s snapshotFiles, ok bool) {
	s.dir = filepath.Join(dir, name)
	var taken uint64
	_, err := fmt.Sscanf(name+"\n", "%d-%d-%d\n", &s.term, &s.index, &taken)
	return s, err == nil
}

// meta reads and verifies the snapshot's meta.json.
func (s snapshotFiles) meta(disk FS) (meta snapshotMeta, err error) {
	path, sumPath := filepath.Join(s.dir, "meta.json"), filepath.Join(s.dir, metaSum)
	data, err := readFile(disk, path)
	if err != nil {
		return meta, missingIsDamage(path, err)
	}
	sum, err := readFile(disk, sumPath)
	if err != nil {
		return meta, missingIsDamage(sumPath, err)
	}
	err = json.Unmarshal(data, &meta)
	switch {
	case err != nil:
		return meta, errDamaged("%s is damaged (%v)", path, err)
	case meta.Term != s.term || meta.Index != s.index:
		return meta, errDamaged("%s is damaged (it describes a snapshot of entry %d in term %d)", path, meta.Index, meta.Term)
	case string(sum) != hexChecksum(data):
		return meta, errDamaged("%s is damaged (checksum mismatch)", path)
	}
	return meta, nil
}

var errStateChecksum = errors.New("checksum mismatch")

// check reads and verifies all of the snapshot's files. An error says which file is damaged, and where. To find the
// place, check may load the snapshot's keys, so it is only for a node that has none in memory.
func (s snapshotFiles) check(disk FS) error {
	_, state, err := s.open(disk)
	if err == nil {
		state.Close()
	}
	if !errors.Is(err, errStateChecksum) {
		return err
	}
	where := errStateChecksum
	if state, err := disk.Open(s.statePath(), os.O_RDONLY); err == nil {
		where = cmp.Or(fsm.New().Restore(state), where)
		state.Close()
	}
	return errDamaged("%s is damaged (%v)", s.statePath(), where)
}

func (s snapshotFiles) statePath() string { return filepath.Join(s.dir, "state.bin") }

// open verifies all of the snapshot's files, and returns its metadata and its state.
func (s snapshotFiles) open(disk FS) (snapshotMeta, File, error) {
	meta, err := s.meta(disk)
	if err != nil {
		return meta, nil, err
	}
	path := s.statePath()
	state, err := disk.Open(path, os.O_RDONLY)
	if err != nil {
		return meta, nil, missingIsDamage(path, err)
	}
	sum := new(stateChecksum)
	size, err := io.Copy(sum, state)
	switch {
	case err != nil:
		err = fmt.Errorf("read %s: %w", path, err)
	case size != meta.Size:
		err = errDamaged("%s is truncated at offset %d of %d", path, size, meta.Size)
	case !bytes.Equal(sum.bytes(), meta.CRC):
		err = fmt.Errorf("%s: %w", path, errStateChecksum)
	default:
		_, err = state.Seek(0, io.SeekStart)
	}
	if err != nil {
		state.Close()
		return meta, nil, err
	}
	return meta, state, nil
}

// snapshotMeta is what raft's FileSnapshotStore writes to meta.json.
type snapshotMeta struct {
	raft.SnapshotMeta
	CRC []byte // checksum of state.bin: see stateChecksum
}

// stateChecksum is an io.Writer that computes the CRC-64 that Raft's snapshot store records for state.bin.
type stateChecksum struct{ sum uint64 }

var ecma = crc.MakeTable(crc64.ECMA)

func (c *stateChecksum) Write(p []byte) (int, error) {
	c.sum = ecma.Update(c.sum, p)
	return len(p), nil
}

func (c *stateChecksum) bytes() []byte { return binary.BigEndian.AppendUint64(nil, c.sum) }

// metaSum is the name of the file with the checksum of meta.json. Raft writes no such checksum, although meta.json
// holds the list of members.
const metaSum = "meta.sum"

// writeMetaSum writes the checksum of the content that meta.json is going to have. It is called before Raft gives the
// snapshot its final name, so no finished snapshot lacks a checksum. The content is predictable: Raft wrote meta.json
// when it began the snapshot, and at the end writes it again with only the state's size and crc added.
func writeMetaSum(disk FS, dir string, size int64, crc []byte) error {
	data, err := readFile(disk, filepath.Join(dir, "meta.json"))
	if err != nil {
		return err
	}
	var meta snapshotMeta
	if err := json.Unmarshal(data, &meta); err != nil {
		return err
	}
	meta.Size, meta.CRC = size, crc
	var final bytes.Buffer
	if err := json.NewEncoder(&final).Encode(meta); err != nil {
		return err
	}
	return writeFileSync(disk, filepath.Join(dir, metaSum), []byte(hexChecksum(final.Bytes())))
}
