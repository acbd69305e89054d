package cluster

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// What raft logs is for the operators of a cluster: they see names and units, and an error only
// where something is wrong with this node.
func TestRaftLogger(t *testing.T) {
	var log strings.Builder
	plain := slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey && a.Value.Kind() == slog.KindTime {
			return slog.Attr{}
		}
		return a
	}}
	raftLog := raftLogger(slog.New(slog.NewTextHandler(&log, &plain)))
	raftLog.Error("failed to appendEntries to", "peer", raft.Server{ID: "n3", Address: "c:16379"}, "error", io.EOF)
	raftLog.Warn("appendEntries rejected, sending older logs", "peer", raft.Server{ID: "n3", Address: "c:16379"}, "next", 7)
	raftLog.Warn("failed to contact", "server-id", "n3", "time", 500*time.Millisecond)
	raftLog.Error("failed to persist vote", "error", io.ErrShortWrite)
	raftLog.Info("entering follower state")
	want := `level=WARN msg="raft: failed to appendEntries to" error=EOF peer=n3
level=INFO msg="raft: appendEntries rejected, sending older logs" next=7 peer=n3
level=WARN msg="raft: failed to contact" server-id=n3 time=500ms
level=ERROR msg="raft: failed to persist vote" error="short write"
`
	if log.String() != want {
		t.Errorf("got\n%s\nwant\n%s", log.String(), want)
	}
}

// When a cluster forms, changes its leader and stops as it should, raft logs no error. No line has two
// fields of one name: programs that read JSON keep only one of them.
func TestLogOfHealthyCluster(t *testing.T) { synctest.Test(t, testLogOfHealthyCluster) }

func testLogOfHealthyCluster(t *testing.T) {
	var log logged
	c := newCluster(t, 3, func(config *Config) { config.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	c.stop(c.leader())
	c.ready()
	for i := range c.nodes {
		c.stop(i)
	}
	for line := range strings.Lines(log.String()) {
		if strings.Contains(line, `level=ERROR msg="raft: `) || strings.Count(line, " node=") > 1 {
			t.Error(line)
		}
	}
}
