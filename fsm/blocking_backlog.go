package fsm

import (
	"slices"
	"strconv"

	"holdfast/fsm/wire"
)

// servingBacklog is the state of serving blocked clients across several entries.
//
// Redis serves all blocked clients before it runs the next command. Here, one entry serves only a bounded number (see
// maxServeBytes), and the following entries continue. From the cluster version orderedServing on, the result is
// nevertheless the same as if the first entry had served them all, by these rules:
//
//  1. Serving continues exactly where it has stopped, and at the time at which it began.
//  2. Serving can touch only the keys that blocked commands name, including the destinations of BLMOVE. Until it has
//     finished, a request that may use such a key is deferred, and a read of one waits: see waiters.mayConflict. Other
//     requests run, because their order relative to the serving does not matter.
//  3. Meanwhile no blocked client times out, and no key that a blocked command names is reaped.
//
// No request can add to a backlog, so it always ends. A client can still leave during it, and then takes no element.
//
// TestServingInSteps guards these rules.
type servingBacklog struct {
	since       Millis      // the log's clock when serving began; 0 if there is no backlog
	interrupted *awaitedKey // the key whose waiters were being served when the budget ran out; may be nil
}

// isServing reports whether the rules of servingBacklog are in force.
func (w *waiters) isServing() bool { return w.backlog.since != 0 }

// resumeServing renews the budget for serving at the start of an entry, and continues a backlog.
func (m *Machine) resumeServing() {
	w := m.waiters
	w.entryBytes, w.entryLookups = 0, 0
	if w.isServing() {
		m.serveWaiters(&Tx{m: m, now: min(m.clock, w.backlog.since)})
	}
}

// answerDueWaiters answers the blocked clients whose timeout has passed, and serves those whose keys have changed outside
// a request, as by expiring.
func (m *Machine) answerDueWaiters() {
	w, now := m.waiters, m.steady(m.clock)
	if !w.isServing() {
		m.servedNow = append(m.servedNow, w.expire(now)...)
	}
	m.expireReplies(now)
	if !w.hasBacklog() { // spares each entry the allocation of a Tx
		m.noteBacklog(m.clock)
		return
	}
	m.serveWaiters(&Tx{m: m, now: m.clock})
}

// interruptServing records that the entry's budget has run out while the waiters of k were being served.
func (m *Machine) interruptServing(k awaitedKey) {
	if !m.since(orderedServing) {
		m.interruptServingV7(k)
		return
	}
	m.waiters.backlog.interrupted = &k
}

// noteBacklog begins or ends the backlog after serving at the given time.
func (m *Machine) noteBacklog(now Millis) {
	switch w := m.waiters; {
	case !w.hasBacklog():
		w.backlog.since = 0
	case !w.isServing() && m.since(orderedServing):
		w.backlog.since = max(now, 1)
	}
}

// countNames adds delta to the counts in waiters.names of the keys that a waiter's command names.
func (w *waiters) countNames(x *waiter, delta int) {
	count := func(name string) {
		w.names[name] += delta
		if w.names[name] == 0 {
			delete(w.names, name)
		}
	}
	for _, k := range x.keys {
		count(k.key)
	}
	if moves(x.call.Args) {
		count(string(x.call.Args[2]))
	}
}

// pins reports whether there is a backlog that may touch a key of this name. It ignores the database, because MOVE and
// COPY use a name in two of them.
func (w *waiters) pins(key []byte) bool { return w.isServing() && w.names[string(key)] > 0 }

// defers reports whether a request of the given incarnation must wait for the end of a backlog. A request that depends
// on watched keys or on staged commands always does, because its own commands do not show those keys.
func (w *waiters) defers(incarnation uint64, r *Request) bool {
	conflicts := func(call Call) bool { return w.mayConflict(call.Args) && !w.asksAgain(incarnation, call.Args) }
	return w.isServing() && (r.Watch != 0 || r.Stage.Number != 0 || slices.ContainsFunc(r.Calls, conflicts))
}

// asksAgain reports whether a command line repeats the AWAIT of a client that is blocked or has been served. That uses no
// key, and must not be delayed, because the answer is retained only for a while.
func (w *waiters) asksAgain(incarnation uint64, args [][]byte) bool {
	if !is(args[0], "AWAIT") {
		return false
	}
	number, err := strconv.ParseUint(string(args[1]), 10, 64)
	id := clientID{incarnation, number}
	return err == nil && (w.served.get(id) != nil || w.waiting[id] != nil)
}

// mayConflict reports whether there is a backlog, and a command line may use a key that it pins.
func (w *waiters) mayConflict(args [][]byte) (conflicts bool) {
	if !w.isServing() {
		return false
	}
	cmd, err := Lookup(args)
	switch {
	case err != nil || !cmd.Accepts(len(args)):
		return false
	case cmd.wraps():
		return w.mayConflict(args[2:])
	case cmd.Name == "WATCH":
		return slices.ContainsFunc(args[2:], w.pins)
	case cmd.runsScript() || cmd.usesAllKeys(): // a script may use keys that it has not declared
		return true
	}
	cmd.KeysIn(args, func(key []byte, _ KeyRange) { conflicts = conflicts || w.pins(key) })
	return conflicts
}

// usesAllKeys reports whether a command acts on whole databases, as SCAN and FLUSHDB do. The other commands without key
// arguments are internal, or are subcommands.
func (c *Command) usesAllKeys() bool {
	return len(c.KeyRanges()) == 0 && c.Flags&Internal == 0 && c.Container == ""
}

// IsServing reports whether the last entry has left blocked clients to be served by the next ones, and requests that
// may use their keys are deferred until then. It takes no lock.
func (m *Machine) IsServing() bool { return m.progress.serving.Load() }

// WaitsForServing reports whether the first request of a valid section is deferred for as long as IsServing is true.
func (m *Machine) WaitsForServing(s Section) bool {
	if s.Count == 0 {
		return false
	}
	_, first := decodeRequest(&wire.Decoder{Buf: s.Requests}, &scratch{})
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.waiters.defers(s.Incarnation, &first)
}
