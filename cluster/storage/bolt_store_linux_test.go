package storage

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"go.etcd.io/bbolt"
)

// While a list of segments grows to hundreds of entries, Bolt uses less than half of what was allocated before the list's last
// entry was added. So the next rotation needs no free space.
func TestBoltFileIsAllocatedAhead(t *testing.T) {
	path := filepath.Join(t.TempDir(), segmentListFile)
	s := must(openBoltStore(path))
	for length := 200; length < 100_000; length += 200 + length/20 {
		var before syscall.Stat_t
		if err := errors.Join(syscall.Stat(path, &before), s.Set(segmentsKey, make([]byte, length)), s.Close()); err != nil {
			t.Fatal(err)
		}
		db := must(bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true}))
		tx := must(db.Begin(false))
		if used, allocated := tx.Size(), before.Blocks*512; used > allocated/2 {
			t.Errorf("with a value of %d bytes, Bolt uses %d bytes, and %d were allocated", length, used, allocated)
		}
		tx.Rollback()
		db.Close()
		s = must(openBoltStore(path))
	}
	s.Close()
}

// A page of Bolt's memory map that the kernel cannot read is a fault, as is a page beyond the end of the file. It stops the
// node with a message.
func TestUnreadableBoltPage(t *testing.T) {
	config := testConfig(t)
	s := newMember(t, config, 1)
	var fatal error
	s.health.Fatal = func(err error) { fatal = err }
	if err := os.Truncate(filepath.Join(s.dir, stableFile), 0); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Stable.Get(voteKey); err == nil {
		t.Error("the vote can be read")
	}
	if err := s.Stable.SetUint64(termKey, 8); err == nil || err != fatal || !strings.Contains(err.Error(), "the disk of "+config.Dir) {
		t.Errorf("a write returns %v, and reports %v as fatal", err, fatal)
	}
	s.Close()
}
