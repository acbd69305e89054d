// Package audit writes the audit trail: the log lines that say who has administered the cluster, revoked sessions, read
// secrets or failed to log in. See docs/operate/audit.md.
package audit

import (
	"context"
	"log/slog"
)

// Event is one action or login. None of its fields may hold a key, a value or a password.
type Event struct {
	Source  Source
	Class   Class
	Action  string // the command's full name, such as "acl|setuser", or the API's route
	User    string // the ACL user, or Unknown
	Client  string // the client's address; behind an agent, the address that the agent has reported
	Agent   string // the address of the agent's connection; "" for a direct client
	Outcome string // OK, Started, Queued, or the code of an error, such as NOPERM
	Details []slog.Attr
}

// Unknown is the Event.User of a client that has not logged in, or has named a user that does not exist.
const Unknown = "(unknown)"

// The outcomes of an action that has or may have taken effect.
const (
	OK        = "OK"
	Started   = "STARTED"   // a large revoke continues as a job
	Queued    = "QUEUED"    // the command is part of a large transaction that has yet to run
	Uncertain = "UNCERTAIN" // the error code for an unknown outcome
)

// MayHaveRun reports whether the action has or may have taken effect.
func (e *Event) MayHaveRun() bool {
	return e.Outcome == OK || e.Outcome == Started || e.Outcome == Queued || e.Outcome == Uncertain
}

// Source selects the message of an event's line.
type Source uint8

// The sources of events.
const (
	Command      Source = iota // a command of a Redis client or of its script
	Console                    // a call of the console's API
	ConsoleLogin               // a login at the console
	FailedLogin                // a wrong password or certificate
	NodeStart                  // a node's start with a changed setting; Event.Client is the node's id
)

// Class says how often an action occurs in ordinary use, and thus when its repetitions are summarized: see Trail.
type Class uint8

// The classes of actions.
const (
	Change Class = iota // an administrator's action
	Revoke              // an action that applications take too
	Poll                // a read that monitoring repeats
)

func (e *Event) write(log *slog.Logger, more ...any) {
	attrs := []any{"audit", true, "action", e.Action, "user", e.User, "client", e.Client}
	if e.Agent != "" {
		attrs = append(attrs, "agent", e.Agent)
	}
	attrs = append(attrs, slog.GroupAttrs("with", e.Details...), "outcome", e.Outcome)
	attrs = append(attrs, more...)
	ctx := context.WithValue(context.Background(), lineKey{}, true)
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
	}
}

// lineKey marks the context with which an audit line is logged.
type lineKey struct{}

// AtEveryLevel returns a handler like h that also takes audit lines below its level, so that an operator who quiets the
// log does not lose the audit trail.
func AtEveryLevel(h slog.Handler) slog.Handler { return everyLevel{h} }

type everyLevel struct{ slog.Handler }

func (h everyLevel) Enabled(ctx context.Context, level slog.Level) bool {
	return h.Handler.Enabled(ctx, level) || ctx.Value(lineKey{}) != nil
}

func (h everyLevel) WithAttrs(attrs []slog.Attr) slog.Handler {
	return everyLevel{h.Handler.WithAttrs(attrs)}
}

func (h everyLevel) WithGroup(name string) slog.Handler { return everyLevel{h.Handler.WithGroup(name)} }
