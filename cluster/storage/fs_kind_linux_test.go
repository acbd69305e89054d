package storage

import (
	"log/slog"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"holdfast/test/kit/need"
)

func TestUnsupportedFileSystem(t *testing.T) {
	for magic, want := range map[uint32]string{unix.NFS_SUPER_MAGIC: "NFS", unix.EXT4_SUPER_MAGIC: "", unix.XFS_SUPER_MAGIC: ""} {
		if got, _ := unsupportedKind(magic); got != want {
			t.Errorf("%#x: got %q, want %q", magic, got, want)
		}
	}
	dir, err := os.MkdirTemp("/dev/shm", "holdfast-test-")
	need.Met(t, "a tmpfs in /dev/shm", err)
	defer os.RemoveAll(dir)
	var log strings.Builder
	config := testConfig(t)
	config.Dir, config.Logger = dir, slog.New(slog.NewTextHandler(&log, nil))
	newMember(t, config, 0).Close()
	if !strings.Contains(log.String(), "level=WARN") || !strings.Contains(log.String(), "type=tmpfs") {
		t.Errorf("no warning of tmpfs in %q", log.String())
	}
}
