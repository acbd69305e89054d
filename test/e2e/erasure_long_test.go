//go:build long

package e2e

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// filesWith returns the files of a node's data directory that contain a text.
func filesWith(n *harness.Node, text string) (names []string) {
	filepath.WalkDir(n.Dir, func(path string, _ fs.DirEntry, _ error) error {
		if data, _ := os.ReadFile(path); bytes.Contains(data, []byte(text)) { // the node may delete a file meanwhile
			names = append(names, strings.TrimPrefix(path, n.Dir))
		}
		return nil
	})
	return names
}

// endedSession starts a node with one session, which is in a snapshot and has been deleted. write rewrites 10,000 other
// sessions with 1 MiB, in 100 log entries.
func endedSession(t *testing.T) (n *harness.Node, id string, write func()) {
	c := unstarted(t, 1)
	must(t, c.Start())
	n, id = c.Nodes[0], suite.MarkedID()
	conn := suite.DialNode(t, n)
	suite.Do(t, conn, "SET", "sess:"+id, loggedIn)
	suite.Do(t, conn, "SAVE")
	suite.Do(t, conn, "DEL", "sess:"+id)
	written := 0
	return n, id, func() {
		for range 100 {
			command := []string{"MSET"}
			for range 10 {
				command = append(command, fmt.Sprint("sess:", written%10000), strings.Repeat("x", 1032))
				written++
			}
			suite.Do(t, conn, command...)
		}
	}
}

// The amounts of writes behind "How long an ended session stays" in docs/operate/storage.md.
func TestEndedSessionLeavesTheDisk(t *testing.T) {
	t.Run("by itself", func(t *testing.T) {
		n, id, write := endedSession(t)
		mebibytes := 0
		for ; filesWith(n, id) != nil; mebibytes += 8 {
			if mebibytes > 1024 {
				t.Fatalf("%v still have the id", filesWith(n, id))
			}
			for range 8 {
				write()
			}
		}
		t.Logf("gone after %d MiB of writes", mebibytes)
	})
	t.Run("with SAVE", func(t *testing.T) {
		n, id, write := endedSession(t)
		save := func() {
			for range 2 {
				suite.MustDo(t, n, "INCR", "changes")
				suite.MustDo(t, n, "SAVE")
			}
		}
		save()
		if files := filesWith(n, id); len(files) != 1 || !strings.HasSuffix(files[0], ".wal") {
			t.Errorf("after SAVE alone, %v have the id; want only a segment of the log", files)
		}
		for range 16 + 42 { // fills the segment, and then adds 4,096 entries
			write()
		}
		save()
		if files := filesWith(n, id); files != nil {
			t.Errorf("%v still have the id", files)
		}
	})
}
