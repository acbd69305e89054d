package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"holdfast/cluster/internal/bootstrap"
	"holdfast/cluster/storage"
)

// dyingFS fails everything that changes files after some changes, like a process that was killed.
type dyingFS struct {
	storage.SystemFS
	left *atomic.Int64
}

var errKilled = errors.New("killed")

func (d dyingFS) change(do func() error) error {
	if d.left.Add(-1) < 0 {
		return errKilled
	}
	return do()
}

func (d dyingFS) Open(path string, flag int) (f storage.File, err error) {
	if flag == os.O_RDONLY {
		return d.SystemFS.Open(path, flag)
	}
	err = d.change(func() error { f, err = d.SystemFS.Open(path, flag); return err })
	return f, err
}

func (d dyingFS) Rename(from, to string) error {
	return d.change(func() error { return d.SystemFS.Rename(from, to) })
}

func (d dyingFS) RemoveAll(path string) error {
	return d.change(func() error { return d.SystemFS.RemoveAll(path) })
}

func (d dyingFS) MkdirAll(path string) error {
	return d.change(func() error { return d.SystemFS.MkdirAll(path) })
}

func (d dyingFS) SyncDir(path string) error {
	return d.change(func() error { return d.SystemFS.SyncDir(path) })
}

// "holdfast recover" is killed after each change on the disk. The node is then still the old one, or
// refuses to start. When the command runs again, it finishes.
func TestInterruptedRecover(t *testing.T) { synctest.Test(t, testInterruptedRecover) }

func testInterruptedRecover(t *testing.T) {
	c := newSite(t).onSystemDisk().form(3, func(config *Config) { config.SegmentBytes = 64 << 10 })
	for i := range 20 {
		c.write(0, fmt.Sprintf("SET k%d v", i))
	}
	for i := range c.nodes {
		c.stop(i)
	}
	config := c.config(0)
	want := remainsIn(t, config)

	seen := map[string]int{}
	for steps := int64(0); seen["finished"] == 0; steps++ {
		dying := config
		dying.Dir = filepath.Join(t.TempDir(), "node")
		if err := os.CopyFS(dying.Dir, os.DirFS(config.Dir)); err != nil {
			t.Fatal(err)
		}
		healthy := dying
		dying.FS = dyingFS{left: new(atomic.Int64)}
		dying.FS.(dyingFS).left.Store(steps)
		secrets := 0
		replaceSecret := func() error { secrets++; return nil }
		if r, err := openRemains(&dying); err == nil {
			_, err = r.Recover(replaceSecret)
			r.Close()
			if err == nil {
				seen["finished"]++
			}
		}

		id, err := storage.LoadIdentity(healthy.storage(), "")
		switch {
		case err != nil && strings.Contains(err.Error(), "run it again with --confirm "+want.ClusterID):
			seen["refused"]++
		case err != nil:
			t.Fatalf("after %d changes: %v", steps, err)
		default: // it starts, as the old node or as the new one
			if id.ClusterID == want.ClusterID {
				seen["old"]++
			}
			disk, err := storage.Open(healthy.storage(), id.ClusterID, false, &storage.Health{})
			if err != nil {
				t.Fatalf("after %d changes the node does not start: %v", steps, err)
			}
			disk.Close()
		}

		r, err := openRemains(&healthy)
		if err != nil {
			t.Fatalf("after %d changes: %v", steps, err)
		}
		if r.Interrupted || r.NeedsOthers() {
			if _, err := r.Recover(replaceSecret); err != nil {
				t.Fatalf("again after %d changes: %v", steps, err)
			}
		}
		oldDir := filepath.Join(healthy.Dir, "lost-"+want.ClusterID)
		r.Close()
		got := remainsIn(t, healthy)
		if got.Keys != want.Keys || got.NeedsOthers() || !IsReplaced(want.ClusterID, got.ClusterID) || secrets == 0 {
			t.Fatalf("after %d changes: %+v, and %d new secrets", steps, got, secrets)
		}
		healthy.Dir = oldDir
		if old := remainsIn(t, healthy); old.ClusterID != want.ClusterID || old.Index != want.Index || !slices.Equal(old.Voters(), want.Voters()) {
			t.Fatalf("after %d changes the old files are %+v, want %+v", steps, old, want)
		}
	}
	if seen["old"] == 0 || seen["refused"] == 0 {
		t.Errorf("some cases were not tried: %v", seen)
	}
	t.Log(seen)
}

// unsyncedFS fails once to make the new node.json durable. The file is there nevertheless.
type unsyncedFS struct {
	storage.SystemFS
	dir    string
	failed *atomic.Bool
}

func (u unsyncedFS) SyncDir(dir string) error {
	identity, err := os.ReadFile(filepath.Join(u.dir, "node.json"))
	if err == nil && dir == u.dir && regexp.MustCompile(`"(replaces|recovering)": "\w`).Match(identity) && !u.failed.Swap(true) {
		return errKilled
	}
	return u.SystemFS.SyncDir(dir)
}

// The new files must stay if it is not known whether the node has changed over to them.
func TestUncertainRecover(t *testing.T) { synctest.Test(t, testUncertainRecover) }

func testUncertainRecover(t *testing.T) {
	c := newSite(t).onSystemDisk().form(3, func(config *Config) { config.SegmentBytes = 64 << 10 })
	c.write(0, "SET k v")
	for i := range c.nodes {
		c.stop(i)
	}
	config := c.config(0)
	config.FS = unsyncedFS{dir: config.Dir, failed: new(atomic.Bool)}
	for _, want := range []error{errKilled, nil} {
		r, err := openRemains(&config)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := r.Recover(func() error { return nil }); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
		r.Close()
		if _, err := os.Stat(r.OldDir()); want == nil && err != nil {
			t.Errorf("the old files were not replaced: %v", err)
		}
	}
	if got := remainsIn(t, config); got.Keys != 1 || got.NeedsOthers() {
		t.Errorf("after the recovery: %+v", got)
	}
}

func remainsIn(t *testing.T, config Config) *Remains {
	t.Helper()
	r, err := openRemains(&config)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	return r
}

func TestLineage(t *testing.T) {
	first := bootstrap.NewClusterID()
	second := successorID(first)
	third := successorID(second)
	for _, test := range []struct {
		lost, by string
		want     bool
	}{
		{first, second, true}, {first, third, true}, {second, third, true},
		{second, first, false}, {third, second, false}, {first, first, false},
		{successorID(first), second, false}, // two nodes that are left were recovered: neither is right
		{bootstrap.NewClusterID(), second, false}, {"", second, false}, {first, "", false},
	} {
		if got := IsReplaced(test.lost, test.by); got != test.want {
			t.Errorf("%q replaced by %q: %v", test.lost, test.by, got)
		}
	}
}
