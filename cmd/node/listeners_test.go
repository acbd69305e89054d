package main

import (
	"net"
	"os"
	"path/filepath"
	"testing"
)

// An agent replaces a socket that a killed one has left, but neither one in use nor any other file.
func TestUnixSocketReplacesOnlyDeadSockets(t *testing.T) {
	t.Chdir(t.TempDir()) // the path of a socket has to be short
	if err := os.WriteFile("notes", []byte("precious"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("notes", "link"); err != nil {
		t.Fatal(err)
	}
	first, err := listenUnix("socket", openToAll)
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"notes", "link", "socket", filepath.Join("no", "directory")} {
		if _, err := listenUnix(path, openToAll); err == nil {
			t.Errorf("it listens at %s", path)
		}
	}
	if text, _ := os.ReadFile("link"); string(text) != "precious" {
		t.Errorf("the file has %q", text)
	}
	first.(*net.UnixListener).SetUnlinkOnClose(false)
	first.Close()
	second, err := listenUnix("socket", openToAll)
	if err != nil {
		t.Fatal(err)
	}
	second.Close()
}
