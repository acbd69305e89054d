package precheck

import (
	"os"
	"os/user"
	"path/filepath"
	"testing"
)

func TestGroupsOfTheAgentsUnit(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "systemctl"), []byte("#!/bin/sh\necho SupplementaryGroups=61001 61002"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	s := Service{packaged: &user.User{Uid: "61000", Gid: "61000"}}
	for gid, want := range map[int]error{61002: nil, 61003: ErrNotInGroup} {
		if err := s.CanGiveGroup(gid, dir); err != want {
			t.Errorf("group %d: got %v, want %v", gid, err, want)
		}
	}
}
