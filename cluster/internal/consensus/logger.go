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

// Logger passes on raft's messages of level Warn and above. At level Info raft has a dozen
// lines about every election, which the node logs itself.
func Logger(to *slog.Logger) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{
		Level:      hclog.Warn,
		Output:     &raftLog{to},
		JSONFormat: true,
	})
}

// fragments are the beginnings of the messages that come with every election, and whenever a node leaves, joins or returns. They
// are for debugging, because the node logs each such event in one line.
var fragments = []string{
	"appendEntries rejected", "clearing log suffix", "duplicate requestVote", "Election timeout reached",
	"failed to appendEntries to", "failed to contact", "failed to decode incoming command", "failed to flush response",
	"failed to get previous log", "failed to heartbeat to", "failed to make requestVote RPC", "failed to pipeline appendEntries",
	"heartbeat timeout reached", "new leader elected", "peer has newer term", "previous log term mis-match",
	"rejecting pre-vote request", "rejecting vote request",
}

func levelOf(message string, isError bool) slog.Level {
	switch {
	case slices.ContainsFunc(fragments, func(begin string) bool { return strings.HasPrefix(message, begin) }):
		return slog.LevelDebug
	case message == "failed to get log": // the node gets a snapshot in its place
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
		return len(line), nil // this node is stopping
	}
	if fields["error"] == ErrPipelineEnded.Error() {
		return len(line), nil // raft goes on without it, and reports what fails then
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
