package storage

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// newBoltMember creates the directory of a member with a snapshot, and a Bolt log with the entries 5 to
// 80. Package test has directories that the release itself wrote.
func newBoltMember(t *testing.T) Config {
	t.Helper()
	config := testConfig(t)
	s := newMember(t, config, 0)
	err := errors.Join(must(s.Snapshots.Create(1, 4, 1, raft.Configuration{}, 1, nil)).Close(), s.Close(),
		os.RemoveAll(filepath.Join(s.dir, walDir)), os.Remove(filepath.Join(s.dir, "wal-spare")),
		Identity{NodeID: "n1", ClusterID: "c", LogStore: boltFormat}.Save(config))
	if err != nil {
		t.Fatal(err)
	}
	appendToBoltLog(t, config, 5, 80)
	return config
}

func boltLogPath(c Config) string { return filepath.Join(c.Dir, RaftDir, boltLogFile) }

func appendToBoltLog(t *testing.T, config Config, first, last uint64) {
	t.Helper()
	entries := testEntries(first, last, 1)
	for _, entry := range entries {
		entry.Extensions = boltEntrySum(entry)
	}
	log := must(raftboltdb.NewBoltStore(boltLogPath(config)))
	if err := errors.Join(log.StoreLogs(entries), log.Close()); err != nil {
		t.Fatal(err)
	}
}

// The process dies at each call of a migration in turn. While node.json names the Bolt log, the
// earlier release may append to it; the next start finishes with every entry, the term and the vote.
func TestInterruptedBoltMigration(t *testing.T) {
	t.Parallel()
	original := newBoltMember(t)
	for nth, failed := 1, true; failed; nth++ {
		config, disk := testConfig(t), &failingDisk{FS: SystemFS{}, errno: syscall.EIO, lasting: true}
		config.FS = disk
		if err := os.CopyFS(config.Dir, os.DirFS(original.Dir)); err != nil {
			t.Fatal(err)
		}
		disk.failAt(nth)
		s, err := startMember(config)
		if failed = disk.disarm(); err == nil {
			s.Close()
		} else if isDamage(err) {
			t.Errorf("call %d: %v", nth, err)
		}
		last := uint64(80)
		if must(readIdentity(config)).LogStore == boltFormat {
			last = 85
			appendToBoltLog(t, config, 81, last)
		}
		if s, err = startMember(config); err != nil {
			t.Fatalf("after call %d: %v", nth, err)
		}
		wantEntries(t, s.Log, 5, last)
		if term, vote := must(s.Stable.GetUint64(termKey)), must(s.Stable.Get(voteKey)); term != 7 || string(vote) != "n2" {
			t.Errorf("after call %d: term %d, vote for %q", nth, term, vote)
		}
		s.Close()
		if _, err := os.Stat(boltLogPath(config)); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("after call %d the Bolt log is left: %v", nth, err)
		}
	}
}

func TestDamagedBoltLogIsKept(t *testing.T) {
	config := newBoltMember(t)
	data := must(os.ReadFile(boltLogPath(config)))
	data[bytes.Index(data, testEntries(40, 40, 1)[0].Data)] ^= 1
	if err := os.WriteFile(boltLogPath(config), data, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := startMember(config); !isDamage(err) || !strings.Contains(err.Error(), "entry 40") {
		t.Errorf("got %v, want damage in entry 40", err)
	}
	if must(readIdentity(config)).LogStore != boltFormat || !bytes.Equal(must(os.ReadFile(boltLogPath(config))), data) {
		t.Error("the directory was changed")
	}
}

// Recovery reads a Bolt log without migrating the directory, and keeps it with the old files.
func TestRecoverBoltLog(t *testing.T) {
	config := newBoltMember(t)
	r := must(OpenRecovery(config))
	s := must(r.Read())
	wantEntries(t, s.Log, 5, 80)
	fill := func(s *Storage) error {
		return must(s.Snapshots.Create(1, 80, 1, raft.Configuration{}, 1, nil)).Close()
	}
	if err := errors.Join(s.Close(), r.Prepare("d", 7, fill), r.Commit("d"), r.Finish(skip), r.Close()); err != nil {
		t.Fatal(err)
	}
	must(Open(config, must(LoadIdentity(config, "n1")).ClusterID, false, &Health{})).Close()
	config.Dir = r.OldDir("c")
	s = must(startMember(config))
	defer s.Close()
	wantEntries(t, s.Log, 5, 80)
}
