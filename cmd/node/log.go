package main

import (
	"io"
	"log/slog"
	"net"
	"os"
	"time"

	"github.com/lmittmann/tint"
	"github.com/mattn/go-isatty"

	"holdfast/cmd/node/internal/proc"
	"holdfast/internal/audit"
)

// newLogger returns a logger that never blocks on out, and the queue that buffers its lines. The format "auto" means
// text on a terminal and JSON elsewhere.
func newLogger(out *os.File, format, level string) (*slog.Logger, *proc.LogQueue) {
	var lowest slog.Level
	if err := lowest.UnmarshalText([]byte(level)); err != nil {
		panic(err) // unreachable: the flag parser accepts only valid levels
	}
	terminal := isatty.IsTerminal(out.Fd())
	to := func(w io.Writer) slog.Handler {
		if format == "text" || format == "auto" && terminal {
			options := &tint.Options{Level: lowest, TimeFormat: "15:04:05.000", NoColor: !terminal, ReplaceAttr: formatLogAttr}
			return tint.NewTextHandler(w, options)
		}
		options := &slog.HandlerOptions{Level: lowest, ReplaceAttr: formatLogAttr}
		return slog.NewJSONHandler(w, options)
	}
	queue := proc.NewLogQueue(out, func(dropped int) {
		slog.New(to(out)).Error("log lines dropped: stderr was stalled or failed", "lines", dropped)
	})
	return slog.New(audit.Handler(to(queue), to(queue.Reserved()))), queue
}

// formatLogAttr is slog's ReplaceAttr hook. It writes durations with their unit and addresses as HOST:PORT, which JSON
// would show as nanoseconds and objects. It drops nil values, such as the error of a successful operation.
func formatLogAttr(_ []string, a slog.Attr) slog.Attr {
	switch v := a.Value.Any().(type) {
	case nil:
		return slog.Attr{}
	case time.Duration:
		return slog.String(a.Key, v.String())
	case net.Addr:
		return slog.String(a.Key, v.String())
	}
	return a
}
