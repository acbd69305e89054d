package bugreport

import (
	"fmt"
	"io"
	"reflect"
	"strings"

	"github.com/alecthomas/kong"

	"holdfast/fsm"
)

// safeFlags are the flags whose texts are names, addresses and directories.
var safeFlags = allow(`advertise announce backup-s3-endpoint backup-s3-region backup-to bus console-url dir http id join listen peer-name
	published-ip restore-from restore-until sentinel-listen sentinel-names tls-listen`)

// safeParameters are the parameters of CONFIG GET that a report has, besides fsm.LimitSettings.
var safeParameters = allow(`client-output-buffer-limit databases latency-tracking maxclients maxmemory maxmemory-policy maxmemory-samples
	notify-keyspace-events protected-mode proto-max-bulk-len sentinel-names session-history-seconds slowlog-log-slower-than slowlog-max-len
	tcp-keepalive timeout tracking-table-max-keys`)

// Flags returns, by name, what a bug report may show of the values of some parsed flags.
func Flags(flags []*kong.Flag) map[string]any {
	values := map[string]any{}
	for _, flag := range flags {
		values[flag.Name] = redactFlag(flag)
	}
	return values
}

func redactFlag(flag *kong.Flag) any {
	isChoice := flag.Enum != "" && flag.EnumMap()[flag.Target.String()]
	switch value := flag.Target; {
	case isNumeric(value):
		return fmt.Sprint(value.Interface())
	case value.IsZero(), value.Kind() == reflect.Slice && value.Len() == 0:
		return ""
	case strings.ContainsAny(fmt.Sprint(value.Interface()), "@?"): // a URL that the node does not use may have credentials
	case isChoice, safeFlags[flag.Name]:
		return value.Interface()
	}
	return withheld
}

// policy has the numbers of one prefix's session policies, with times in milliseconds. It lacks the prefix, which can be as
// long as a whole key, and the user id for guests.
type policy struct {
	Sessions, Cap                 int
	Fence, Idle, Lifetime         int64
	FenceMode                     string
	EvictsUnread, EvictsAnonymous bool
}

func (c *Collector) writeSettings(w io.Writer) error {
	parameters := map[string]string{}
	for name := range safeParameters {
		if value, known := c.Server.Parameter(name); known {
			parameters[name] = value
		}
	}
	for _, limit := range fsm.LimitSettings() {
		parameters[limit.Name], _ = c.Server.Parameter(limit.Name)
	}
	policies := []policy{}
	for _, audit := range c.Node.AuditPolicies() {
		r := audit.Rule
		policies = append(policies, policy{
			Sessions: audit.Sessions, Cap: r.Cap, Fence: r.Fence, Idle: r.Idle, Lifetime: r.Lifetime, FenceMode: r.FenceMode(),
			EvictsUnread: r.EvictsUnread, EvictsAnonymous: r.EvictsAnonymous,
		})
	}
	return writeJSON(w, map[string]any{"Flags": c.Flags, "Parameters": parameters, "SessionPolicies": policies})
}
