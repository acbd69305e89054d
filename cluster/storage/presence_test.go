package storage

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

// A node whose files are not where the next start would look acknowledges no entry, grants no vote and
// writes nothing to what is there instead.
func TestDirectoryGone(t *testing.T) {
	t.Parallel()
	for name, remove := range map[string]func(dir string) error{
		"deleted": os.RemoveAll,
		"moved":   func(dir string) error { return os.Rename(dir, dir+".moved") },
		"replaced by a copy": func(dir string) error {
			return errors.Join(os.Rename(dir, dir+".moved"), os.CopyFS(dir, os.DirFS(dir+".moved")))
		},
		"without node.json": func(dir string) error { return os.Remove(filepath.Join(dir, identityFile)) },
		"without its last segment": func(dir string) error {
			return os.Remove(must(filepath.Glob(filepath.Join(dir, RaftDir, walDir, "*.wal")))[1])
		},
	} {
		t.Run(name, func(t *testing.T) {
			config := testConfig(t)
			parent := config.Dir
			config.Dir = must(os.MkdirTemp(parent, ""))
			s := newMember(t, config, 100)
			defer s.Close()
			if s.CheckPresence(); s.health.Unfit() != nil {
				t.Fatal(s.health.Unfit())
			}
			if err := remove(config.Dir); err != nil {
				t.Fatal(err)
			}
			before := contents(parent)
			s.CheckPresence()
			s.RecheckRoom()
			_, snapshotErr := s.Snapshots.Create(1, 100, 1, raft.Configuration{}, 1, nil)
			for what, err := range map[string]error{
				"leading": s.health.Unfit(), "an entry": s.Log.StoreLogs(testEntries(101, 101, 1)), "a truncation": s.Log.DeleteRange(1, 5),
				"a vote": s.Stable.SetUint64(voteTermKey, 8), "a snapshot": snapshotErr, "a probe": s.Probe(),
			} {
				if err == nil || !errors.Is(err, s.health.Gone()) {
					t.Errorf("%s: got %v, want %v", what, err, s.health.Gone())
				}
			}
			if !maps.Equal(contents(parent), before) {
				t.Error("files were written")
			}
			if name == "moved" {
				os.Rename(config.Dir+".moved", config.Dir)
				s.CheckPresence()
				if err := errors.Join(s.health.Unfit(), s.Log.StoreLogs(testEntries(101, 101, 1))); err != nil {
					t.Errorf("moved back: %v", err)
				}
			}
		})
	}
}
