//go:build linux

package delay

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"holdfast/test/internal/seccomp"
)

// Both kinds of sync succeed in another program, and not before their time.
func TestDiskDelaysSyncs(t *testing.T) {
	const delay = 100 * time.Millisecond
	for _, call := range []string{"fsync", "fdatasync"} {
		dd := exec.Command("dd", "if="+os.DevNull, "of="+filepath.Join(t.TempDir(), "file"), "conv="+call)
		begun := time.Now()
		disk, err := OpenDisk(delay, dd.Start)
		if seccomp.Unavailable(err) {
			t.Skip(err)
		}
		if err != nil {
			t.Fatal(err)
		}
		err = dd.Wait()
		took := time.Since(begun)
		disk.Close()
		if err != nil || took < delay {
			t.Errorf("%s: got %v after %v, want success after at least %v", call, err, took, delay)
		}
	}
}
