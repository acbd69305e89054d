package fsm

import (
	"bytes"
	"maps"
	"slices"

	"holdfast/fsm/session/preset"
	"holdfast/internal/detect"
)

const (
	sampleOneIn    = 32 // one request in this many is sampled
	sampledWrites  = 128
	sampleLifetime = Millis(10 * 60_000)
	// minTouches is how many avoidable touches the sample must hold before AuditTouches suggests a touch policy. They
	// stand for about 1,000 touches in the log.
	minTouches    = 32
	proposedShare = wholePercent / 20 // share of a TTL by which the suggested touch policy lets a key live longer: 5%
)

// writeSample is a ring buffer with a random sample of recent writes, for AuditTouches. Every node samples the log,
// through which the writes of all nodes and agents pass. No command's result depends on the sample.
type writeSample struct {
	rand   Rand // picks the sampled requests; a fixed stride could hit the same command of every page view
	next   int
	writes [sampledWrites]sampledWrite
}

type sampledWrite struct {
	at        Millis
	db        uint8
	key       []byte // the written key; empty unless the command can be a touch
	avoidable bool   // a touch policy would have saved this write
}

// sampleWrite adds a request to the writeSample with a probability of 1 in sampleOneIn. It must be called before the
// request runs.
func (m *Machine) sampleWrite(r *Request) {
	if m.sample.rand.IntN(sampleOneIn) != 0 || len(r.Calls) == 0 {
		return
	}
	call := r.Calls[0]
	cmd, err := Lookup(call.Args)
	if err != nil || !cmd.Accepts(len(call.Args)) || !r.Multi && !countsAsWrite(cmd, call.Args) {
		return
	}
	w := &m.sample.writes[m.sample.next]
	m.sample.next = (m.sample.next + 1) % sampledWrites
	*w = sampledWrite{at: m.clock, db: call.DB, key: w.key[:0]}
	if cmd.Touch != nil && len(call.Args[1]) <= maxPolicyPrefix && m.has(call.DB) {
		tx := Tx{m: m, db: int(w.db), now: m.clock}
		w.key = append(w.key, call.Args[1]...)
		w.avoidable = !r.alwaysLogged() && tx.slackWouldSave(cmd, call.Args)
	}
}

// countsAsWrite reports whether a command line counts as a write for AuditTouches. The cluster's own writes do not
// count. Neither do PHP's session lock and Spring's lastAccessedTime, which accompany every touch (TTL extension): if
// they counted, touches could never be the majority of writes.
func countsAsWrite(cmd *Command, args [][]byte) bool {
	isLock := func(i int) bool { return i < len(args) && bytes.HasSuffix(args[i], []byte("_LOCK")) }
	ofPHP := isLock(1) || cmd.Group == "scripting" && isLock(3)
	ofSpring := len(args) == 4 && view(args[2]) == "lastAccessedTime"
	return cmd.Writes(args) && cmd.Flags&Internal == 0 && !isHousekeeping(args) && !ofPHP && !ofSpring
}

// slackWouldSave reports whether a touch policy of proposedShare would make a command's log entry unnecessary, because
// the command only moves a deadline, and by no more than that slack.
func (tx *Tx) slackWouldSave(cmd *Command, args [][]byte) bool {
	touch, ok := cmd.ParseTouch(args)
	asked, _ := touch.deadline(tx.now)
	if cmd.Name == "GETEX" {
		o, err := parseGetex(args)
		asked, _ = o.deadline(tx.now, "getex")
		ok = err == nil
	}
	s := tx.peek(tx.db, args[1])
	if !ok || asked <= tx.now || s.missing() {
		return false
	}
	value, _ := bytesOf(s.value())
	moved := asked - tx.requestedDeadline(&s)
	slack := withSlack(asked, tx.now, proposedShare) - asked
	return max(moved, -moved) <= slack && (!touch.Saves || bytes.Equal(value, touch.Value))
}

// AuditTouches returns a hint for each session prefix that lacks a touch policy (see touchPolicy), provided that such
// policies would avoid most of the recent writes.
func (m *Machine) AuditTouches() []string {
	samples, touches := map[string]preset.Sample{}, map[string]int{}
	fields, writes, avoidable := preset.Fields(), 0, 0
	m.mu.RLock()
	tx, store := Tx{m: m, now: m.clock}, detect.Store{Version: int(m.version), Rules: m.sessionRules()}
	for _, w := range m.sample.writes {
		if w.at <= m.clock-sampleLifetime || w.at > m.clock || !m.has(w.db) || tx.isStale() {
			// Skip samples that are too old or whose database is gone. Skip all samples while a migration makes the
			// keyspace a mere copy, because a suggested POLICY SET would be refused then.
			continue
		}
		writes++
		s := tx.peek(int(w.db), w.key)
		if s.missing() || m.policies().find(touchPolicy, w.key) != nil {
			continue
		}
		samples[string(w.key)], _ = sampleOf(&s, fields, otherValueBytes)
		if w.avoidable {
			touches[string(w.key)]++
			avoidable++
		}
	}
	m.mu.RUnlock()
	needed := max(minTouches, writes/2+1)
	if avoidable >= needed { // check the count before calling AdviseTouch, which takes milliseconds to recognize sessions
		hints, saved := detect.AdviseTouch(slices.Collect(maps.Values(samples)), touches, store)
		if saved >= needed {
			return hints
		}
	}
	return []string{}
}
