package audit

import (
	"cmp"
	"log/slog"
	"net/netip"
	"sync"
	"time"
)

// Trail logs events, and summarizes floods of them. It is safe for concurrent use.
//
// A flood must not fill the log, because the journal and other collectors then drop lines, an administrator's among
// them. The trail therefore sorts events into groups. A group logs its first events, counts the rest, and logs that count
// when its window ends. These rules keep a flood from hiding anything else:
//
//  1. Events share a group only if their ACL user, action and outcome are equal.
//  2. Events that may have run share a group only if they also come from the same host, and, except for revokes, have
//     the same details. So every distinct change by an administrator has its own line.
//  3. Refusals need no password or permission, so only maxRefusalGroups of their groups are per host. Further hosts share
//     a group.
//  4. When maxGroups are open, other events are logged without a group, and never dropped.
type Trail struct {
	log *slog.Logger

	mu       sync.Mutex
	groups   map[groupKey]*group
	refusals int // how many of the groups are of refusals
}

const (
	maxGroups        = 4096
	maxRefusalGroups = 32
)

// limit is how many events of a group get a line of their own, and for how long the group is open.
type limit struct {
	lines  int
	window time.Duration
}

var (
	limits       = [...]limit{Change: {10, 10 * time.Second}, Revoke: {100, 10 * time.Second}, Poll: {10, time.Hour}}
	refusalLimit = limit{10, 10 * time.Second}
	sharedLimit  = limit{1, 10 * time.Second} // for the refusals of hosts that share a group
)

type groupKey struct {
	source                               Source
	action, user, outcome, host, details string
	refusal                              bool
}

type group struct {
	lines   int // how many more events get a line
	omitted int
	since   time.Time // when the first event was omitted
	last    Event     // the last event that was omitted
	timer   *time.Timer
}

// New returns a trail that writes to log. The caller must call Flush before the process exits.
func New(log *slog.Logger) *Trail { return &Trail{log: log, groups: map[groupKey]*group{}} }

// Record logs an event, or counts it for a summary. The trail keeps e.Details.
func (t *Trail) Record(e Event) {
	if t.admit(&e) {
		e.write(t.log)
	}
}

// admit adds an event to its group, and reports whether it gets a line of its own.
func (t *Trail) admit(e *Event) bool {
	key, most := groupOf(e)
	t.mu.Lock()
	defer t.mu.Unlock()
	if key.refusal && t.groups[key] == nil && t.refusals >= maxRefusalGroups {
		key.host, most = "", sharedLimit
	}
	g := t.groups[key]
	if g == nil && !key.refusal && len(t.groups) >= maxGroups {
		return true
	}
	if g == nil {
		g = t.open(key, most)
	}
	if g.lines > 0 {
		g.lines--
		return true
	}
	if g.omitted == 0 {
		g.since = time.Now()
	}
	g.omitted++
	g.last = *e
	return false
}

func groupOf(e *Event) (groupKey, limit) {
	// Behind an agent, the host is the agent's, because the agent could report any address.
	key := groupKey{source: e.Source, action: e.Action, user: e.User, outcome: e.Outcome, host: hostOf(cmp.Or(e.Agent, e.Client))}
	if !e.MayHaveRun() {
		key.refusal = true
		return key, refusalLimit
	}
	if e.Class != Revoke {
		key.details = slog.GroupValue(e.Details...).String()
	}
	return key, limits[e.Class]
}

// hostOf returns an address without its port. An IPv6 host is its /64 network, in which it can choose any address.
func hostOf(address string) string {
	parsed, err := netip.ParseAddrPort(address)
	if err != nil {
		return address
	}
	ip := parsed.Addr().Unmap()
	if ip.Is6() {
		return netip.PrefixFrom(ip, 64).Masked().String()
	}
	return ip.String()
}

// open adds a group. The caller holds mu.
func (t *Trail) open(key groupKey, most limit) *group {
	g := &group{lines: most.lines}
	g.timer = time.AfterFunc(most.window, func() { t.end(key, g) })
	t.groups[key] = g
	if key.refusal {
		t.refusals++
	}
	return g
}

// end removes a group and logs its summary, unless Flush has done that.
func (t *Trail) end(key groupKey, g *group) {
	t.mu.Lock()
	isOpen := t.groups[key] == g
	if isOpen {
		delete(t.groups, key)
		if key.refusal {
			t.refusals--
		}
	}
	t.mu.Unlock()
	if isOpen {
		g.summarize(t.log)
	}
}

func (g *group) summarize(log *slog.Logger) {
	if g.omitted > 0 {
		g.last.write(log, "count", g.omitted, "since", g.since)
	}
}

// Flush logs the summaries of all open groups.
func (t *Trail) Flush() {
	t.mu.Lock()
	open := t.groups
	t.groups, t.refusals = map[groupKey]*group{}, 0
	t.mu.Unlock()
	for _, g := range open {
		g.timer.Stop()
		g.summarize(t.log)
	}
}
