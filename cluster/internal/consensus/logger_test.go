package consensus

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// What raft logs is for the operators of a cluster: they see names and units, and an error only
// where something is wrong with this node.
func TestRaftLogger(t *testing.T) {
	var log strings.Builder
	plain := slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey && a.Value.Kind() == slog.KindTime {
			return slog.Attr{}
		}
		return a
	}}
	raftLog := Logger(slog.New(slog.NewTextHandler(&log, &plain)))
	raftLog.Error("failed to appendEntries to", "peer", raft.Server{ID: "n3", Address: "c:16379"}, "error", io.EOF)
	raftLog.Warn("appendEntries rejected, sending older logs", "peer", raft.Server{ID: "n3", Address: "c:16379"}, "next", 7)
	raftLog.Warn("failed to contact", "server-id", "n3", "time", 500*time.Millisecond)
	raftLog.Error("failed to persist vote", "error", io.ErrShortWrite)
	raftLog.Info("entering follower state")
	want := `level=DEBUG msg="raft: failed to appendEntries to" error=EOF peer=n3
level=DEBUG msg="raft: appendEntries rejected, sending older logs" next=7 peer=n3
level=DEBUG msg="raft: failed to contact" server-id=n3 time=500ms
level=ERROR msg="raft: failed to persist vote" error="short write"
`
	if log.String() != want {
		t.Errorf("got\n%s\nwant\n%s", log.String(), want)
	}
}
