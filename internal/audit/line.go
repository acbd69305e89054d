package audit

import (
	"context"
	"log/slog"
)

// OfCluster returns the event for a change of the members or of the cluster version that a node has committed.
func OfCluster(node, action string, details ...slog.Attr) Event {
	return Event{Source: ClusterChange, Class: Change, Action: action, User: Cluster, Client: node, Outcome: OK, Details: details}
}

// OfSetting returns the event for a change that a node has committed because of its settings.
func OfSetting(node, action string, details ...slog.Attr) Event {
	return Event{Source: NodeStart, Class: Change, Action: action, User: Unknown, Client: node, Outcome: OK, Details: details}
}

// Write logs an event without a Trail. It is for the changes that no client can repeat at will.
func Write(log *slog.Logger, e Event) { e.write(log, adminChange) }

func (e *Event) write(log *slog.Logger, as treatment, more ...any) {
	attrs := []any{"audit", true, "action", e.Action, "user", e.User, "client", e.Client}
	if e.Agent != "" {
		attrs = append(attrs, "agent", e.Agent)
	}
	attrs = append(attrs, slog.GroupAttrs("with", e.Details...), "outcome", e.Outcome)
	if e.Reason != "" {
		attrs = append(attrs, "reason", e.Reason)
	}
	if e.NoEffect {
		attrs = append(attrs, "changed", false)
	}
	attrs = append(attrs, more...)
	ctx := context.WithValue(context.Background(), kindKey{}, Kind{e.Action, as})
	switch e.Source {
	case Command:
		log.Log(ctx, slog.LevelInfo, "client action", attrs...)
	case Console:
		log.Log(ctx, slog.LevelInfo, "console action", attrs...)
	case ConsoleLogin:
		log.Log(ctx, slog.LevelInfo, "console login", attrs...)
	case FailedLogin:
		log.Log(ctx, slog.LevelInfo, "login failed", attrs...)
	case NodeStart:
		log.Log(ctx, slog.LevelInfo, "node setting", attrs...)
	case ClusterChange:
		log.Log(ctx, slog.LevelInfo, "cluster change", attrs...)
	}
}

// Kind is equal for the lines that one flood can produce: those of one action, with distinct changes, repetitions,
// refusals and actions without effect each apart. The number of kinds is bounded.
type Kind struct {
	action    string
	treatment treatment
}

type kindKey struct{}

// KindOf returns the kind of the line that a slog.Handler has got with ctx. ok is false if it is no audit line.
func KindOf(ctx context.Context) (kind Kind, ok bool) {
	kind, ok = ctx.Value(kindKey{}).(Kind)
	return kind, ok
}

// Handler returns a handler that passes the distinct changes of the class Change to changes, and all other lines to rest.
// It takes audit lines at any level, so that an operator who quiets the log does not lose the audit trail.
func Handler(rest, changes slog.Handler) slog.Handler { return handler{rest, changes} }

type handler struct{ rest, changes slog.Handler }

func (h handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.rest.Enabled(ctx, level) || ctx.Value(kindKey{}) != nil
}

func (h handler) Handle(ctx context.Context, r slog.Record) error {
	if kind, ok := KindOf(ctx); ok && kind.treatment == adminChange {
		return h.changes.Handle(ctx, r)
	}
	return h.rest.Handle(ctx, r)
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.rest.WithAttrs(attrs), h.changes.WithAttrs(attrs)}
}

func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.rest.WithGroup(name), h.changes.WithGroup(name)}
}
