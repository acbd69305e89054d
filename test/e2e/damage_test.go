//go:build long

package e2e

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/loadgen"
	"holdfast/test/internal/suite"
)

// After a torn write at the end of its log, a node starts again by itself. If its log or snapshot
// is damaged, it says so and does not start. It starts once its directory is out of the way, as the
// message advises. Package cluster tests all kinds of damage.
func TestDamagedDisk(t *testing.T) {
	t.Parallel()
	c := suite.Start(t, "--trailing-logs", "16")
	leader, err := c.Leader()
	if err != nil {
		t.Fatal(err)
	}
	victim := c.Others(leader)[0]
	load := suite.StartLoad(t, c, c.Addrs(), loadgen.Options{Clients: 2, Interval: time.Millisecond})
	time.Sleep(500 * time.Millisecond)
	if _, err := victim.Do("SAVE"); err != nil {
		t.Fatal(err)
	}
	time.Sleep(500 * time.Millisecond)

	load.Down(victim.Addr)
	segment := func() string {
		files, _ := filepath.Glob(filepath.Join(victim.Dir, "raft", "wal", "*.wal"))
		return slices.Max(files)
	}
	written := func(data []byte) int { return len(bytes.TrimRight(data, "\x00")) }
	back := func() {
		t.Helper()
		if err := victim.Start(); err != nil {
			t.Fatal(err)
		}
		if err := victim.WaitReady(30 * time.Second); err != nil {
			t.Fatal(err)
		}
	}

	// The end of the last batch in the log is missing.
	if err := victim.Kill(); err != nil {
		t.Fatal(err)
	}
	change(t, segment(), func(data []byte) []byte { clear(data[written(data)-6:]); return data })
	back()
	if !strings.Contains(victim.Log(), "truncated a torn write at the end of the log") {
		t.Error("the log of the node does not mention the torn write")
	}

	for _, damage := range []struct {
		file   func() string
		change func([]byte) []byte
	}{
		{segment, func(data []byte) []byte { data[written(data)/2] ^= 1; return data }},
		{func() string { return slices.Max(victim.Snapshots()) }, func(data []byte) []byte { return data[:len(data)/2] }},
	} {
		if err := victim.Kill(); err != nil {
			t.Fatal(err)
		}
		change(t, damage.file(), damage.change)
		wantRefusal(t, victim, damage.file(), "at offset", "move the directory aside")
		if err := victim.Wipe(); err != nil {
			t.Fatal(err)
		}
		back()
		if _, err := victim.Do("SAVE"); err != nil { // so that there is a snapshot to damage
			t.Fatal(err)
		}
	}
	load.Stop()
	findings, err := load.Verify(victim.Addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Log(findings)
	if findings.Bad() {
		t.Error("guarantees were broken")
	}
	suite.Agree(t, c)
}

func change(t *testing.T, path string, change func([]byte) []byte) {
	t.Helper()
	data, err := os.ReadFile(path)
	if err == nil {
		err = os.WriteFile(path, change(data), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}
