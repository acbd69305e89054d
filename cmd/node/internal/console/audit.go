package console

import (
	"cmp"
	"context"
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
	// downloads means that the call ends with its client's connection. Any other runs to its end, so that its line has
	// the outcome.
	downloads bool
}

// auditedRoutes has the routes that change something, or that reveal keys, values or a node's internals.
var auditedRoutes = map[string]auditRule{
	"POST /api/v1/slowlog/reveal":   {},
	"POST /api/v1/keys/reveal":      {parameters: []string{"db"}},
	"POST /api/v1/sessions/revoke":  {parameters: []string{"user", "handle", "all", "prefix", "block"}},
	"POST /api/v1/sessions/unfence": {parameters: []string{"user", "handle"}},
	"POST /api/v1/policies":         {class: audit.Change, parameters: []string{"prefix", "kind", "value"}},
	"POST /api/v1/policies/delete":  {class: audit.Change, parameters: []string{"prefix", "kind"}},
	"POST /api/v1/policies/preset":  {class: audit.Change, parameters: []string{"name", "prefix", "path", "guest", "shape"}},
	"POST /api/v1/cluster/leader":   {class: audit.Change, parameters: []string{"id"}},
	"POST /api/v1/cluster/forget":   {class: audit.Change, parameters: []string{"id"}},
	"POST /api/v1/upgrade/finish":   {class: audit.Change},
	"POST /api/v1/upgrade/hold":     {class: audit.Change, parameters: []string{"for"}},
	"POST /api/v1/debug":            {downloads: true},
	"POST /api/v1/backup":           {downloads: true},
	"POST /api/v1/backups":          {parameters: []string{"takeOver"}},
}

// audited is like authenticated, and also records each call with its user and its outcome.
func audited(h handler, rule auditRule) handler {
	return func(r *request) (any, error) {
		e := audit.Event{Source: audit.Console, Class: rule.class, Action: strings.TrimPrefix(r.URL.Path, "/api/v1/"),
			User: audit.Unknown, Client: r.RemoteAddr, Outcome: audit.OK}
		if !rule.downloads {
			r.Request = r.WithContext(context.WithoutCancel(r.Context()))
		}
		result, err := authenticated(func(r *request) (any, error) {
			e.User = r.userName()
			return h(r)
		})(r)
		switch {
		case err != nil:
			e.Fail(toAPIError(err).text)
		case r.aborted != nil:
			e.Outcome, e.Reason = audit.Uncertain, "the download broke off, and the client may have any part of it"
		}
		if e.Outcome != "WRONGPASS" { // that is recorded as a failed login
			e.Details = append(rule.details(r, result, err), r.audit...)
			e.Arguments = audit.FingerprintOf([]byte(r.Form.Encode()))
			e.NoEffect = err == nil && hasNoEffect(r, result)
			r.console.trail.Record(e)
		}
		return result, err
	}
}

// countIn returns how many sessions, fences or policies the result of a call says that it has removed.
func countIn(result any) (count int, isCounted bool) {
	answer, _ := result.(object)
	count, isCounted = cmp.Or(answer["revoked"], answer["lifted"], answer["deleted"]).(int)
	return count, isCounted
}

// hasNoEffect reports whether a successful call has found nothing to change.
func hasNoEffect(r *request, result any) bool {
	count, isCounted := countIn(result)
	return isCounted && count == 0 && r.Form.Get("block") == ""
}

// details returns the parameters of a call that has ended with result and err. It hides what may be a key that was
// pasted into the wrong field.
func (rule auditRule) details(r *request, result any, err error) (details []slog.Attr) {
	affected, isCounted := countIn(result)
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
		details = append(details, slog.Int(audit.Affected, affected))
	}
	return details
}
