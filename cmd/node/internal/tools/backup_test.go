package tools

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// The rename at the end would replace it, as it would /dev/stdout or /dev/null for root.
func TestBackupRefusesASpecialFile(t *testing.T) {
	b := backupCommand{File: filepath.Join(t.TempDir(), "pipe")}
	if err := syscall.Mkfifo(b.File, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := b.toFile(t.Context()); !strings.Contains(fmt.Sprint(err), "not a regular file") {
		t.Errorf("got %v", err)
	}
}
