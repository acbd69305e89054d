package console

import (
	"cmp"
	"log/slog"
	"strings"

	"holdfast/fsm/session"
	"holdfast/internal/audit"
	"holdfast/internal/keytext"
)

// auditRule says how a route appears in the audit trail.
type auditRule struct {
	class      audit.Class
	parameters []string // the request parameters that its line shows
}

// auditedRoutes has the routes that change something, or that reveal keys, values or a node's internals.
var auditedRoutes = map[string]auditRule{
	"POST /api/v1/slowlog/reveal":   {},
	"POST /api/v1/keys/reveal":      {parameters: []string{"db"}},
	"POST /api/v1/sessions/revoke":  {class: audit.Revoke, parameters: []string{"user", "handle", "all", "prefix", "block"}},
	"POST /api/v1/sessions/unfence": {parameters: []string{"user", "handle"}},
	"POST /api/v1/policies":         {parameters: []string{"prefix", "kind", "value"}},
	"POST /api/v1/policies/delete":  {parameters: []string{"prefix", "kind"}},
	"POST /api/v1/policies/preset":  {parameters: []string{"name", "prefix", "path", "guest", "shape"}},
	"POST /api/v1/cluster/leader":   {parameters: []string{"id"}},
	"POST /api/v1/cluster/forget":   {parameters: []string{"id"}},
	"POST /api/v1/upgrade/finish":   {},
	"POST /api/v1/upgrade/hold":     {parameters: []string{"for"}},
	"POST /api/v1/debug":            {},
	"POST /api/v1/backup":           {},
	"POST /api/v1/backups":          {parameters: []string{"takeOver"}},
}

// audited is like authenticated, and also records each call with its user and its outcome.
func audited(h handler, rule auditRule) handler {
	return func(r *request) (any, error) {
		e := audit.Event{Source: audit.Console, Class: rule.class, Action: strings.TrimPrefix(r.URL.Path, "/api/v1/"),
			User: audit.Unknown, Client: r.RemoteAddr, Outcome: audit.OK}
		result, err := authenticated(func(r *request) (any, error) {
			e.User = r.userName()
			return h(r)
		})(r)
		switch {
		case err != nil:
			e.Outcome, _, _ = strings.Cut(toAPIError(err).text, " ") // the error's text may quote a parameter
		case r.aborted != nil:
			e.Outcome = audit.Uncertain
		}
		if e.Outcome != "WRONGPASS" { // that is recorded as a failed login
			e.Details = append(rule.details(r, result, err), r.audit...)
			r.console.trail.Record(e)
		}
		return result, err
	}
}

// details returns the parameters of a call that has ended with result and err. It hides what may be a key that was
// pasted into the wrong field.
func (rule auditRule) details(r *request, result any, err error) (details []slog.Attr) {
	answer, _ := result.(object)
	affected, isCounted := cmp.Or(answer["revoked"], answer["lifted"]).(int)
	for _, name := range rule.parameters {
		if !r.Form.Has(name) {
			continue
		}
		value := clip(r.Form.Get(name), 256)
		_, isHandle := session.ParseHandle([]byte(value))
		if !isHandle && (err != nil || name == "user" && affected == 0) {
			value = keytext.Words(value)
		}
		details = append(details, slog.String(name, value))
	}
	if isCounted && err == nil {
		details = append(details, slog.Int("affected", affected))
	}
	return details
}
