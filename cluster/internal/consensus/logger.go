package consensus

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Logger passes on raft's messages of level Warn and above. At level Info raft has a dozen
// lines about every election, which the node logs itself.
func Logger(to *slog.Logger) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{
		Level:      hclog.Warn,
		Output:     &raftLog{to},
		JSONFormat: true,
	})
}

// raftLevels has messages that raft takes more seriously than an operator has to. The first four
// come whenever a node joins or returns, or another one takes over. The others are about a node that
// does not answer, and not about this one.
var raftLevels = map[string]slog.Level{
	"appendEntries rejected, sending older logs": slog.LevelInfo,
	"failed to get previous log":                 slog.LevelInfo,
	"failed to get log":                          slog.LevelInfo, // the node gets a snapshot in its place
	"peer has newer term, stopping replication":  slog.LevelInfo,
	"failed to appendEntries to":                 slog.LevelWarn,
	"failed to pipeline appendEntries":           slog.LevelWarn,
	"failed to heartbeat to":                     slog.LevelWarn,
	"failed to make requestVote RPC":             slog.LevelWarn,
}

// raftLog turns hclog's JSON lines into slog records.
type raftLog struct{ to *slog.Logger }

func (w *raftLog) Write(line []byte) (int, error) {
	var fields map[string]any
	if err := json.Unmarshal(line, &fields); err != nil {
		w.to.Warn("raft: " + string(line))
		return len(line), nil
	}
	if fields["error"] == raft.ErrTransportShutdown.Error() {
		return len(line), nil // this node is stopping
	}
	if fields["error"] == ErrPipelineEnded.Error() {
		return len(line), nil // raft goes on without it, and reports what fails then
	}
	message, _ := fields["@message"].(string)
	if text, _ := fields["error"].(string); message == "failed to decode incoming command" && strings.HasSuffix(text, net.ErrClosed.Error()) {
		return len(line), nil // this node has closed the connection itself
	}
	level, known := raftLevels[message]
	if !known {
		level = slog.LevelWarn
		if fields["@level"] == "error" {
			level = slog.LevelError
		}
	}
	var attrs []slog.Attr
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if name != "" && name[0] != '@' {
			attrs = append(attrs, slog.Any(name, plainField(name, fields[name])))
		}
	}
	w.to.LogAttrs(context.Background(), level, "raft: "+message, attrs...)
	return len(line), nil
}

// plainField returns the id of a node in place of all that raft knows of it, and times with a unit.
func plainField(name string, value any) any {
	switch v := value.(type) {
	case map[string]any:
		if id, ok := v["ID"]; ok {
			return id
		}
	case float64:
		if name == "time" || name == "backoff time" {
			return time.Duration(v)
		}
	}
	return value
}

// ErrPipelineEnded makes raft leave a pipeline. It is no fault, so Logger leaves it out.
var ErrPipelineEnded = errors.New("the pipeline has ended")
