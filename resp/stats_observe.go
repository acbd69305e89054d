package resp

import (
	"slices"
	"strings"
	"time"

	"holdfast/fsm"
)

// caller identifies who has sent a command. SLOWLOG prints caller.address and caller.name, and MONITOR prints
// caller.shown.
type caller struct{ address, name, shown string }

// fromScript is the caller of a command that a script calls.
var fromScript = caller{address: "?:0", shown: "lua"}

// observe reports commands that have run to their user's load, the latency events, the slow log and the monitors. The
// duration is that of each command. The counters of INFO are updated elsewhere: see rowStats.
func (c *conn) observe(rows []*row, calls []fsm.Call, took time.Duration) {
	if c.subs.monitoring {
		c.out.flush() // a monitor gets the reply to its own command before that command's line in the feed
	}
	c.server.activity.observeClient(&c.profile, rows, calls, took)
}

// activity has the three views that operators have of running commands: SLOWLOG, LATENCY and MONITOR. It is safe for
// concurrent use.
type activity struct {
	env      *environment
	slowLog  slowLog
	latency  latencyEvents
	monitors monitors
}

func (a *activity) observeClient(client *profile, rows []*row, calls []fsm.Call, took time.Duration) {
	client.sock.load.Load().countCommands(a.env.table, rows)
	if a.watches(took) {
		a.observe(client.caller(), rows, calls, took)
	}
}

func (p *profile) caller() caller {
	address := p.sock.address()
	return caller{address, p.currentInfo().name, address}
}

// watches reports whether the slow log, the latency events or a monitor would record a command of the given duration.
func (a *activity) watches(took time.Duration) bool {
	set := a.env.settings.Load()
	return set.latencyThreshold > 0 && took.Milliseconds() >= set.latencyThreshold ||
		set.slowerThan >= 0 && took.Microseconds() >= set.slowerThan || a.monitors.any.Load()
}

func (a *activity) observe(from caller, rows []*row, calls []fsm.Call, took time.Duration) {
	set := a.env.settings.Load()
	if set.latencyThreshold > 0 && took.Milliseconds() >= set.latencyThreshold {
		for _, row := range rows {
			a.latency.add(commandEvent(row), took, time.Now())
		}
	}
	if set.slowerThan >= 0 && took.Microseconds() >= set.slowerThan {
		for i, row := range rows {
			if row.Flags&fsm.SkipSlowlog == 0 && !fsm.IsWaiterUpkeep(calls[i].Args) {
				a.slowLog.add(from, a.env.table.redacted(row, calls[i].Args), took, set.slowLogMax)
			}
		}
	}
	if a.monitors.any.Load() {
		for i, row := range rows {
			if row.Flags&(fsm.Admin|fsm.SkipMonitor) == 0 && !fsm.IsWaiterUpkeep(calls[i].Args) {
				a.monitors.feed(from.shown, calls[i].DB, a.env.table.redacted(row, calls[i].Args))
			}
		}
	}
}

// secretParameters are the parameters of CONFIG SET whose values must not be shown.
var secretParameters = []string{"requirepass", "masterauth", "masteruser", "tls-key-file-pass", "tls-client-key-file-pass"}

var hidden = []byte("(redacted)")

// redacted returns a command line without its passwords.
func (t *table) redacted(row *row, args [][]byte) [][]byte {
	var secret func(i int) bool
	switch row.full {
	case "auth":
		secret = func(i int) bool { return i > 0 }
	case "acl|setuser":
		secret = func(i int) bool { return i > 1 }
	case "acl|dryrun": // the arguments after the user name are a command line, which may have passwords too
		if inner, err := t.lookup(args[3:]); err == nil {
			return append(slices.Clone(args[:3]), t.redacted(inner, args[3:])...)
		}
		return args
	case "config|set":
		secret = func(i int) bool {
			return i > 2 && i%2 == 1 && slices.Contains(secretParameters, strings.ToLower(string(args[i-1])))
		}
	case "hello":
		secret = func(i int) bool {
			isAuth := func(i int) bool { return i > 1 && strings.EqualFold(string(args[i]), "auth") }
			return isAuth(i-1) || isAuth(i-2)
		}
	default:
		return args
	}
	shown := slices.Clone(args)
	for i := range shown {
		if secret(i) {
			shown[i] = hidden
		}
	}
	return shown
}
