package precheck

import (
	"os"
	"path/filepath"
	"testing"
)

// A unit that systemctl cannot show is not taken for one without restrictions, unless the host has no systemctl.
func TestUnitThatCannotBeShown(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	if _, err := ShowUnit("holdfast.service"); err != nil {
		t.Errorf("without systemctl: %v", err)
	}
	if err := os.WriteFile(filepath.Join(dir, "systemctl"), []byte("#!/bin/sh\nexit 1\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	if unit, err := ShowUnit("holdfast.service"); err == nil {
		t.Errorf("got %v and no error", unit)
	}
}
