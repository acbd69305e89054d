package fsm

import (
	"bytes"

	"holdfast/fsm/wire"
)

// grantCommands holds the internal command GRANT. Under a local touch policy, such as TOUCH 5%,local, an agent or node
// answers a touch (a command that only extends a TTL) by itself, from a cached Grant. To get that Grant, it appends
// GRANT to an earlier read of the key: see package resp/internal/grant.
var grantCommands = []Command{
	{Name: GrantName, Arity: -3, Flags: ReadOnly | Internal | Fast | NoTouch | SkipMonitor | SkipSlowlog, Keys: KeySpec{First: 2, Last: -1, Step: 1},
		Group: "generic", Since: notInRedis, Summary: "Returns what decides the local touches of some keys.", Syntax: "rights key [key ...]",
		Cost: "O(N) for N keys", Run: grantCommand},
}

// GrantName is the name of the internal command that returns a Grant for each of its keys. The keyspace ignores the
// command's first argument, a digest by which a node checks that an agent's copy of the ACL permissions is current.
const GrantName = "GRANT"

// Grant is what a node or agent needs in order to answer touches (commands that only extend a TTL) of one key locally.
// All fields come from the same state. The zero Grant allows no touch.
type Grant struct {
	At       Millis // the leader's clock when the grant was issued
	Deadline Millis // the key's deadline, including the touch policy's slack, but ignoring session limits
	Until    Millis // when the grant ends: the key expires then, or a session limit needs further touches to go through the log
	Share    int64  // the touch policy's slack, in hundredths of a percent of the requested TTL
}

// grantCommand handles GRANT. It replies with one bulk string that encodes a Grant for each key: at | { deadline |
// until | share }.
func grantCommand(tx *Tx, args [][]byte) (Reply, error) {
	e := wire.Encoder{Buf: make([]byte, 0, 16*len(args))}
	e.Uint(uint64(tx.now))
	for _, key := range args[2:] {
		tx.charge(lookupWork)
		g := tx.grant(key)
		e.Uint(uint64(g.Deadline))
		e.Uint(uint64(g.Until))
		e.Uint(uint64(g.Share))
	}
	return Bulk(e.Buf), nil
}

func (tx *Tx) grant(key []byte) Grant {
	policy := tx.m.touchPolicyOf(key)
	if policy == nil || !policy.local || tx.isStale() {
		// A key gets a grant only under a local touch policy, and not while a migration has made the old Redis the
		// authoritative side.
		return Grant{}
	}
	s := tx.peek(tx.db, key)
	if s.missing() {
		return Grant{}
	}
	g := Grant{Deadline: tx.requestedDeadline(&s), Until: s.expiry(), Share: policy.number}
	if rule := tx.m.ruleOf(s.key()); rule != nil && rule.CountsReads() {
		// A touch counts as a use of the session, so end the grant when the next use has to be recorded in the log to
		// extend the session's IDLE or PROBATION limit.
		record, _ := tx.m.dbs[tx.db].sessions.Get(idOf(&s))
		g.Until = min(g.Until, Millis(rule.NeedsReadFrom(record, int64(s.deadline))))
	}
	return g
}

// AppendGrants decodes a reply to GRANT and appends its grants. An error reply, as from a node that does not know the
// command, adds none.
func AppendGrants(grants []Grant, reply Reply) []Grant {
	d := wire.Decoder{Buf: reply.Payload()}
	at := Millis(d.Uint())
	for d.Left() > 0 {
		g := Grant{At: at, Deadline: Millis(d.Uint()), Until: Millis(d.Uint()), Share: int64(d.Uint())}
		if d.Err != nil {
			break
		}
		grants = append(grants, g)
	}
	return grants
}

// Payload returns the bytes of a bulk string, and nil for any other reply.
func (r Reply) Payload() []byte {
	header, rest, _ := bytes.Cut(r, []byte("\r\n"))
	if len(header) == 0 || header[0] != '$' || len(rest) < 2 {
		return nil
	}
	return rest[:len(rest)-2]
}

// Covers reports whether the touch t can be answered from the grant, because the key's deadline is already late enough.
// age is an upper bound on how far the leader's clock has advanced since At. The touch counts as having happened at At,
// so the policy's slack is measured from At. The requested TTL is measured from At+age, so no key expires early.
func (g Grant) Covers(t Touch, age Millis) bool {
	now := g.At + age
	asked, fits := t.deadline(now)
	askedThen, _ := t.deadline(g.At)
	return fits && now < g.Until && now < asked && asked <= g.Deadline && g.Deadline <= withSlack(askedThen, g.At, g.Share)
}

// Touch is a parsed command line, such as EXPIRE, that sets a key's deadline and whose reply says only that it has
// succeeded.
type Touch struct {
	Saves bool // the command also sets the key to Value, as SETEX does
	Value []byte

	time     Millis
	absolute bool
}

// Reply returns the reply that the touch gets if its key exists.
func (t Touch) Reply() Reply {
	if t.Saves {
		return OK
	}
	return Int(1)
}

func (t Touch) deadline(now Millis) (deadline Millis, fits bool) {
	if t.absolute {
		return t.time, true
	}
	sum, fits := addInts(int64(now), int64(t.time))
	return Millis(sum), fits
}

// ParseTouch parses a command line of valid arity as a touch. ok is false for everything that a Grant cannot answer:
// other commands, invalid arguments, conditions such as GT, and GETEX and SET with GET, which also read the value.
func (c *Command) ParseTouch(args [][]byte) (t Touch, ok bool) {
	var err error
	switch c.Name {
	case "EXPIRE", "EXPIREAT":
		t.time, err = positiveDeadlineArg(args[2], 1000, 0, c.Name)
		t.absolute, ok = c.Name == "EXPIREAT", len(args) == 3
	case "PEXPIRE", "PEXPIREAT":
		t.time, err = positiveDeadlineArg(args[2], 1, 0, c.Name)
		t.absolute, ok = c.Name == "PEXPIREAT", len(args) == 3
	case "SETEX":
		t.time, err = positiveDeadlineArg(args[2], 1000, 0, c.Name)
		t.Saves, t.Value, ok = true, args[3], true
	case "PSETEX":
		t.time, err = positiveDeadlineArg(args[2], 1, 0, c.Name)
		t.Saves, t.Value, ok = true, args[3], true
	case "SET":
		o, wrong := parseSet(args, 3)
		t.time, err = o.deadline(0, c.Name)
		t.absolute = is(o.expiry, "EXAT") || is(o.expiry, "PXAT")
		t.Saves, t.Value, ok = true, args[2], wrong == nil && o.onlySetsDeadline() && !o.get
	}
	return t, ok && err == nil
}
