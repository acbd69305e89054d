package consensus

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Logger returns a logger for raft that forwards messages of level Warn and above to the given one. At level Info raft
// writes a dozen lines about every election, which the node already logs itself.
func Logger(to *slog.Logger) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{
		Level:      hclog.Warn,
		Output:     &raftLog{to},
		JSONFormat: true,
	})
}

// routineMessages are the prefixes of raft messages that accompany every election, and every node that leaves, joins or
// returns. They are logged at level Debug, because the node logs each such event in one line.
var routineMessages = []string{
	"appendEntries rejected", "clearing log suffix", "duplicate requestVote", "Election timeout reached",
	"failed to appendEntries to", "failed to contact", "failed to decode incoming command", "failed to flush response",
	"failed to get previous log", "failed to heartbeat to", "failed to make requestVote RPC", "failed to pipeline appendEntries",
	"heartbeat timeout reached", "new leader elected", "peer has newer term", "previous log term mis-match",
	"rejecting pre-vote request", "rejecting vote request",
}

func levelOf(message string, isError bool) slog.Level {
	switch {
	case slices.ContainsFunc(routineMessages, func(begin string) bool { return strings.HasPrefix(message, begin) }):
		return slog.LevelDebug
	case message == "failed to get log": // harmless: the follower gets a snapshot instead of the missing entry
		return slog.LevelInfo
	case isError:
		return slog.LevelError
	}
	return slog.LevelWarn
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
		return len(line), nil // drop the message, because this node is shutting down
	}
	if fields["error"] == ErrPipelineEnded.Error() {
		return len(line), nil // drop the message: raft falls back to unpipelined replication, which logs any real failure
	}
	message, _ := fields["@message"].(string)
	level := levelOf(message, fields["@level"] == "error")
	var attrs []slog.Attr
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if name != "" && name[0] != '@' {
			attrs = append(attrs, slog.Any(name, plainField(name, fields[name])))
		}
	}
	w.to.LogAttrs(context.Background(), level, "raft: "+message, attrs...)
	return len(line), nil
}

// plainField simplifies a field of a raft log message. It reduces a server description to its id, and converts the time
// fields to durations, which print with a unit.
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

// ErrPipelineEnded makes raft stop pipelining entries to a follower. It is not a fault, so Logger drops the messages
// that contain it.
var ErrPipelineEnded = errors.New("the pipeline has ended")
