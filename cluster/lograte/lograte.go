// Package lograte rate-limits log messages that could otherwise flood the log, such as those that unauthenticated peers
// can trigger.
package lograte

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// interval is the minimum time between two log lines with the same message.
const interval = 10 * time.Second

// Limit returns a logger that logs each message at most once in ten seconds. The next line with the
// same message says how many were omitted.
func Limit(log *slog.Logger) *slog.Logger {
	return slog.New(handler{log.Handler(), &messages{seen: map[string]*message{}}})
}

type handler struct {
	slog.Handler
	messages *messages
}

type messages struct {
	mu   sync.Mutex
	seen map[string]*message // keyed by message text; the texts are constants, so the map stays small
}

type message struct {
	logged  time.Time
	omitted int // number of lines with this message that were suppressed since it was last logged
}

func (h handler) Handle(ctx context.Context, r slog.Record) error {
	omitted, wanted := h.messages.count(r.Message, time.Now())
	if !wanted {
		return nil
	}
	if omitted > 0 {
		r.AddAttrs(slog.Int("omitted", omitted))
	}
	return h.Handler.Handle(ctx, r)
}

// count records an occurrence of a message. It reports whether to log it now, and if so how many earlier occurrences
// were suppressed.
func (m *messages) count(text string, now time.Time) (omitted int, wanted bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	seen := m.seen[text]
	if seen != nil && now.Sub(seen.logged) < interval {
		seen.omitted++
		return 0, false
	}
	if seen != nil {
		omitted = seen.omitted
	}
	m.seen[text] = &message{logged: now}
	return omitted, true
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(attrs), h.messages}
}

func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.messages}
}
