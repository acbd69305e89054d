package audit

import (
	"cmp"
	"log/slog"
	"sync"
	"time"
)

// Trail logs events, and summarizes floods of them. It is safe for concurrent use.
//
// A flood must not fill the log, because the journal and other collectors then drop lines, an administrator's among
// them. The trail therefore sorts events into groups. A group logs its first events, and a summary of the rest when its
// window ends. These rules keep a flood from hiding anything else:
//
//  1. Events share a group only if their ACL user, action, outcome and treatment are equal, and they come from one host.
//  2. A change is distinct unless it equals the last change to its subject, hidden arguments included. So a user who is
//     switched off and on again has a line each time.
//  3. A distinct change of the class Change always has a line of its own.
//  4. A distinct change of the class Routine has a line of its own, or is listed in a summary, as long as the reserve
//     lasts. Nothing else draws on the reserve, and a group's own lines do not depend on it.
//  5. Refusals need no password or permission, so only some of their groups are per host. Further hosts share a group.
//     Likewise, only some groups of reads are per argument.
//  6. When maxGroups are open, events other than refusals are logged without a group, and never dropped.
//
// TestFloods guards these rules.
type Trail struct {
	log *slog.Logger

	mu      sync.Mutex // also held while a line is logged, so that Close leaves none behind
	groups  map[groupKey]*group
	open    [treatments]int   // the number of groups with each treatment
	last    map[string]uint64 // the identity of the last change to each subject
	reserve reserve
	closed  bool
}

// treatment says which limit applies to an event.
type treatment uint8

const (
	adminChange treatment = iota
	routineChange
	repetition
	noEffect
	poll
	refusal
	treatments
)

// limit is how many events of a group get a line of their own, and for how long the group is open.
type limit struct {
	lines  int
	window time.Duration
}

var limits = [treatments]limit{
	routineChange: {100, 10 * time.Second},
	repetition:    {10, 10 * time.Second},
	noEffect:      {100, 10 * time.Second},
	poll:          {10, time.Hour},
	refusal:       {10, 10 * time.Second},
}

const (
	maxGroups        = 4096
	maxRefusalGroups = 32
	maxPollGroups    = 64
)

// reserve is what all groups of routine changes together may log in an hour beyond their limits. Its lines are a fifth of
// what the journal takes at once by default, and its lists name about 100,000 revokes.
type reserve struct {
	lines, lists int
	until        time.Time
}

const reserveLines, reserveLists = 2000, 1000

// take takes one from *left, which is a field of r, and reports whether there was one.
func (r *reserve) take(left *int) bool {
	if now := time.Now(); now.After(r.until) {
		*r = reserve{reserveLines, reserveLists, now.Add(time.Hour)}
	}
	if *left == 0 {
		return false
	}
	*left--
	return true
}

type groupKey struct {
	source                              Source
	treatment                           treatment
	action, user, outcome, reason, host string
	arguments                           Fingerprint
}

type group struct {
	lines int // how many more events get a line
	rest  summary
	timer *time.Timer
}

// New returns a trail that writes to log. The caller must call Close before the process exits.
func New(log *slog.Logger) *Trail {
	return &Trail{log: log, groups: map[groupKey]*group{}, last: map[string]uint64{}}
}

// Record logs an event, or adds it to a summary. The trail keeps e.Details.
func (t *Trail) Record(e Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	as := t.treat(&e)
	g := t.groupOf(&e, as)
	switch {
	case g == nil:
		e.write(t.log, as)
	case g.lines > 0:
		g.lines--
		e.write(t.log, as)
	case as == routineChange && t.reserve.take(&t.reserve.lines):
		e.write(t.log, as)
	default:
		if as == routineChange && !g.rest.hasRoomFor(&e) && t.reserve.take(&t.reserve.lists) {
			g.rest.write(t.log, as)
		}
		g.rest.add(&e, 1)
	}
}

// Count adds n events to a summary. It is for a caller that had no room for their details, and has kept only e.
func (t *Trail) Count(e Event, n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	as := t.treat(&e)
	if g := t.groupOf(&e, as); g != nil {
		g.rest.add(&e, n)
		return
	}
	var alone summary
	alone.add(&e, n)
	alone.write(t.log, as)
}

// treat returns the treatment of an event, and remembers it if it is a change.
func (t *Trail) treat(e *Event) treatment {
	switch {
	case !e.MayHaveRun():
		return refusal
	case e.Class == Poll:
		return poll
	case e.NoEffect:
		return noEffect
	}
	subject, identity := e.subject(), e.identity()
	if t.last[subject] == identity {
		return repetition
	}
	t.last[subject] = identity
	if e.Class == Change {
		return adminChange
	}
	return routineChange
}

// groupOf returns the group of an event, and opens it if necessary. It returns nil if the event needs a line of its own.
func (t *Trail) groupOf(e *Event, as treatment) *group {
	if as == adminChange || t.closed {
		return nil
	}
	// Behind an agent, the host is the agent's, because the agent could report any address.
	key := groupKey{e.Source, as, e.Action, e.User, e.Outcome, e.Reason, hostOf(cmp.Or(e.Agent, e.Client)), 0}
	if as == poll {
		key.arguments = e.Arguments
	}
	most := limits[as]
	switch {
	case t.groups[key] != nil:
	case as == refusal && t.open[as] >= maxRefusalGroups:
		key.host, most.lines = "", 1
	case as == poll && t.open[as] >= maxPollGroups:
		key.arguments = 0
	}
	if g := t.groups[key]; g != nil || as != refusal && len(t.groups) >= maxGroups {
		return g
	}
	g := &group{lines: most.lines, timer: time.AfterFunc(most.window, func() { t.end(key) })}
	t.groups[key] = g
	t.open[as]++
	return g
}

// end removes a group and logs its summary, unless Close has done that.
func (t *Trail) end(key groupKey) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if g := t.groups[key]; g != nil {
		delete(t.groups, key)
		t.open[key.treatment]--
		g.rest.write(t.log, key.treatment)
	}
}

// Close logs the summaries of all open groups. Later events each get a line at once, because the process is about to exit.
func (t *Trail) Close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
	for key, g := range t.groups {
		g.timer.Stop()
		g.rest.write(t.log, key.treatment)
	}
	clear(t.groups)
}
