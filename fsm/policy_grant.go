package fsm

import (
	"bytes"

	"holdfast/fsm/wire"
)

// With TOUCH 5%,local, an agent or node answers a touch from the read before it. It sends the internal command GRANT behind the
// read, and remembers the reply: see package resp/internal/grant.
var grantCommands = []Command{
	{Name: GrantName, Arity: -3, Flags: ReadOnly | Internal | Fast | NoTouch | SkipMonitor | SkipSlowlog, Keys: KeySpec{First: 2, Last: -1, Step: 1},
		Group: "generic", Since: notInRedis, Summary: "Returns what decides the local touches of some keys.", Syntax: "rights key [key ...]",
		Cost: "O(N) where N is the number of keys", Run: grantCommand},
}

// GrantName is the command that returns a Grant for each of its keys. Its first argument is not for the keyspace: it tells a node
// which permissions an agent assumes.
const GrantName = "GRANT"

// Grant is what one state says about the touches of a key. The zero Grant allows none.
type Grant struct {
	At       Millis // the leader's clock
	Deadline Millis // that the application has asked for, with the slack of the policy
	Until    Millis // from then on a touch has something to do, whatever it asks for
	Share    int64  // the value of the policy
}

// grantCommand answers with one string: at | { deadline | until | share }.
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
	policy := tx.m.policies().find(touchPolicy, key)
	if policy == nil || !policy.local || tx.isStale() { // a migration's copy refuses touches
		return Grant{}
	}
	s := tx.peek(tx.db, key)
	if s.missing() {
		return Grant{}
	}
	g := Grant{Deadline: tx.wanted(&s), Until: s.expiry(), Share: policy.number}
	if rule := tx.m.ruleOf(s.key()); rule != nil && rule.CountsReads() { // a touch is a use, which may have to postpone the end
		record, _ := tx.m.dbs[tx.db].sessions.Get(idOf(&s))
		g.Until = min(g.Until, Millis(rule.NeedsReadFrom(record, int64(s.deadline))))
	}
	return g
}

// AppendGrants decodes a reply to GRANT. An error, as from a node that does not know the command, has no grants.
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

// Covers reports whether the key has the time that a touch asks for, when the leader's clock is age past At at most. The
// touch counts as having happened at At, so that is where the policy's limit counts from. But the time that it asks for
// counts from now, so no key expires early.
func (g Grant) Covers(t Touch, age Millis) bool {
	now := g.At + age
	asked, fits := t.deadline(now)
	askedThen, _ := t.deadline(g.At)
	return fits && now < g.Until && now < asked && asked <= g.Deadline && g.Deadline <= withSlack(askedThen, g.At, g.Share)
}

// Touch is a command line that asks for a deadline, and whose reply says no more than that the key exists.
type Touch struct {
	Saves bool // it also sets the key to Value
	Value []byte

	time     Millis
	absolute bool
}

// Reply returns the answer to a touch of a key that exists.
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

// ParseTouch reads a command line whose arity fits. ok is false for all that a Grant cannot answer: other commands, errors,
// conditions, and GETEX and SET with GET, which are reads as well.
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
		t.Saves, t.Value, ok = true, args[2], wrong == nil && o.onlyTimes() && !o.get
	}
	return t, ok && err == nil
}
