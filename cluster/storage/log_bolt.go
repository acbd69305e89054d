package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// boltLogFile is the file in which the first release kept the log with --log-store bolt. It is migrated to a WAL in
// three steps:
//
//  1. copyBoltLog writes its entries to a new WAL.
//  2. LoadIdentity sets the format in node.json, which commits the migration. Until then the Bolt file is the log, the
//     release that wrote it can still use it, and a restart repeats step 1.
//  3. dropBoltLog removes the file, once Open has found the WAL complete.
//
// The term, the vote and the snapshots are in the same files with either log.
const boltLogFile = "log.db"

// migrateBoltLog copies a Bolt log into a new WAL, and commits the migration by saving the identity with the new
// format. See boltLogFile for all steps.
func migrateBoltLog(c Config, id Identity) (Identity, error) {
	if id.ClusterID != "" { // a node that is not a member has no log to copy
		c.Logger.Info("migrating the Bolt log to a WAL", "dir", c.Dir)
		if err := copyBoltLog(c); err != nil {
			return Identity{}, err
		}
	}
	id.LogStore = logFormat
	return id, id.Save(c)
}

// copyBoltLog replaces the WAL by a durable copy of the Bolt log, which it only reads.
func copyBoltLog(c Config) error {
	s := newStorage(c, &Health{})
	path, dir := filepath.Join(s.dir, boltLogFile), filepath.Join(s.dir, walDir)
	if _, err := c.FS.Size(path); err != nil {
		return missingIsDamage(path, err)
	}
	if err := c.FS.RemoveAll(dir); err != nil {
		return err
	}
	log, err := s.openLog(c, false)
	if err == nil {
		err = readBoltLog(path, log.StoreLogs)
	}
	err = errors.Join(err, s.Close())
	if err == nil {
		err = c.FS.SyncDir(s.dir)
	}
	if err != nil {
		return fmt.Errorf("migrate the Bolt log: %w", err)
	}
	return nil
}

// readBoltLog reads all entries of the Bolt log at path, and passes them to store in batches.
func readBoltLog(path string, store func([]*raft.Log) error) error {
	var log *raftboltdb.BoltStore
	var first, last uint64
	err := withBoltRecovery(path, func() (err error) {
		log, err = openBolt(path, &bbolt.Options{ReadOnly: true})
		if err != nil {
			return err
		}
		first, err = log.FirstIndex()
		if err == nil {
			last, err = log.LastIndex()
		}
		return err
	})
	if log != nil {
		defer log.Close()
	}
	for next := max(first, 1); err == nil && next <= last; {
		var batch []*raft.Log
		err = withBoltRecovery(path, func() (err error) {
			batch, err = readBoltBatch(log, next, last)
			return err
		})
		if err == nil {
			next += uint64(len(batch))
			err = store(batch)
		}
	}
	return err
}

// readBoltBatch reads and verifies about a megabyte of entries from the index first on, at least one entry and none
// beyond last.
func readBoltBatch(log raft.LogStore, first, last uint64) (batch []*raft.Log, err error) {
	for index, size := first, 0; index <= last && size < 1<<20; index++ {
		entry := new(raft.Log)
		if err := log.GetLog(index, entry); err != nil {
			return nil, fmt.Errorf("entry %d: %w", index, err)
		}
		if entry.Index != index || !bytes.Equal(entry.Extensions, boltEntrySum(entry)) {
			return nil, fmt.Errorf("checksum mismatch in entry %d", index)
		}
		entry.Extensions = nil
		batch = append(batch, entry)
		size += len(entry.Data) + 64
	}
	return batch, nil
}

// boltEntrySum returns the checksum that a Bolt log stores in an entry's Extensions: the CRC-32C of index u64 | term
// u64 | type u8 | data, all big-endian.
func boltEntrySum(entry *raft.Log) []byte {
	head := binary.BigEndian.AppendUint64(nil, entry.Index)
	head = append(binary.BigEndian.AppendUint64(head, entry.Term), byte(entry.Type))
	return binary.BigEndian.AppendUint32(nil, crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, entry.Data))
}

// dropBoltLog removes the Bolt log that a migration to the WAL has left behind, if it still exists. See boltLogFile for
// all steps.
func (s *Storage) dropBoltLog(c Config) error {
	path := filepath.Join(s.dir, boltLogFile)
	if found, err := exists(s.fs, path); !found {
		return err
	}
	// Make the migration durable before removing the old log: an earlier start may have crashed between renaming
	// node.json and syncing its directory.
	if err := s.fs.SyncDir(c.Dir); err != nil {
		return err
	}
	return s.fs.Remove(path)
}
