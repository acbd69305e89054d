package cluster

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/storage"
)

// slowSnapshots is a disk on which each fsync of a snapshot takes snapshotSync. It records the snapshots that were written.
type slowSnapshots struct {
	storage.FS
	mu      *sync.Mutex
	written *[]*snapshotFile
}

const snapshotSync = 50 * time.Millisecond

type snapshotFile struct {
	storage.File
	mu           *sync.Mutex
	began, ended time.Time
	syncs        int
}

func (d slowSnapshots) Open(path string, flag int) (storage.File, error) {
	file, err := d.FS.Open(path, flag)
	if err != nil || !strings.HasSuffix(path, "state.bin") || flag != os.O_WRONLY {
		return file, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	s := &snapshotFile{File: file, mu: d.mu, began: time.Now()}
	*d.written = append(*d.written, s)
	return s, nil
}

func (s *snapshotFile) Datasync() error {
	time.Sleep(snapshotSync)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.syncs++
	s.ended = time.Now()
	return s.File.Datasync()
}

// Nodes write large snapshots one after the other, and with pauses. None waits for ever for one that does not finish.
func TestLargeSnapshots(t *testing.T) { synctest.Test(t, testLargeSnapshots) }

func testLargeSnapshots(t *testing.T) {
	var mu sync.Mutex
	var written []*snapshotFile
	c := newSite(t).onSystemDisk().form(3, func(config *Config) {
		undisturbed(config)
		config.FS = slowSnapshots{config.FS, &mu, &written}
	})
	for i := range 40 {
		c.write(0, fmt.Sprintf("SETRANGE k%d %d x", i, 1<<20))
	}
	for _, n := range c.nodes {
		if err := n.Save(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	// grow pretends that the logs have grown by what is enough for a snapshot, and returns the snapshots that follow.
	grow := func(nodes ...*Node) []*snapshotFile {
		c.write(0, "INCR n")
		time.Sleep(time.Second)
		written = nil
		for _, n := range nodes {
			newest, _ := n.dir.Storage.Snapshots.List()
			n.snapshots.NoteApplied(4*int(newest[0].Size), 4*int(newest[0].Size))
		}
		time.Sleep(20 * time.Second)
		synctest.Wait()
		return written
	}
	all := grow(c.nodes...)
	if len(all) != 3 {
		t.Fatalf("%d snapshots, want 3", len(all))
	}
	for i, s := range all {
		if i > 0 && s.began.Before(all[i-1].ended) {
			t.Errorf("snapshot %d began %v before the previous one had ended", i+1, all[i-1].ended.Sub(s.began))
		}
		if took, busy := s.ended.Sub(s.began), time.Duration(s.syncs)*snapshotSync; took <= busy {
			t.Errorf("snapshot %d took %v, and kept the disk busy for %v", i+1, took, busy)
		}
	}
	c.holdSnapshot(1)
	if got := len(grow(c.nodes[0])); got != 0 {
		t.Errorf("%d snapshots while another node has the turn", got)
	}
	if got := len(grow(c.nodes[0])); got != 1 {
		t.Errorf("%d snapshots after twice the usual log, want 1", got)
	}
}
