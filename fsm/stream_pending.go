package fsm

import (
	"math"
	"strconv"
)

var streamPendingCommands = []Command{
	{Name: "XACK", Arity: -4, Flags: Write | Fast, Keys: firstKey, KeyFlags: "RW update", Group: "stream", Since: "5.0.0",
		Summary: "Acknowledges pending entries of a consumer group.",
		Syntax:  "key group id [id ...]", Cost: "O(M*log(N)) to acknowledge M of N pending entries", Run: xackCommand},
	{Name: "XAUTOCLAIM", Arity: -6, Flags: Write | Fast | LongReply, Keys: firstKey, KeyFlags: "RW delete", Group: "stream", Since: "6.2.0",
		Summary: "Transfers idle pending entries to another consumer.",
		Syntax:  "key group consumer min-idle-time start [COUNT count] [JUSTID]", Cost: "O(M*log(N)) for a COUNT of M and N pending entries", Run: xautoclaimCommand},
	{Name: "XCLAIM", Arity: -6, Flags: Write | Fast | LongReply, Keys: firstKey, Group: "stream", Since: "5.0.0",
		Summary: "Transfers the given pending entries to another consumer.",
		Syntax:  "key group consumer min-idle-time id [id ...] [IDLE milliseconds] [TIME unix-time-milliseconds] [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID last-id]",
		Cost:    "O(M*log(N)) to claim M of N pending entries", Run: xclaimCommand},
	{Name: "XPENDING", Arity: -3, Flags: ReadOnly | Partial, Keys: firstKey, Group: "stream", Since: "5.0.0",
		Summary: "Returns the pending entries of a consumer group.", Syntax: "key group [[IDLE min-idle-time] start end count [consumer]]",
		Cost: "O(log(N)+M) to examine M of N pending entries", Run: xpendingCommand},
}

// getGroup returns the stream at a key, and its consumer group with the given name. ok is false if the key or the group
// does not exist.
func getGroup(tx *Tx, key, name []byte) (s *stream, group streamGroup, ok bool, err error) {
	s, ok, err = get[*stream](tx, key)
	if ok {
		group, ok = s.groups.group(name)
	}
	return s, group, ok, err
}

func xackCommand(tx *Tx, args [][]byte) (Reply, error) {
	_, group, ok, err := getGroup(tx, args[1], args[2])
	if err != nil || !ok {
		return Int(0), err
	}
	ids, err := streamIDArgs(args[3:])
	if err != nil {
		return nil, err
	}
	s, _, _ := edit[*stream](tx, args[1])
	acknowledged := int64(0)
	for _, id := range ids {
		if p, ok := s.groups.pending.Get(pendingEntry{group: group.number, id: id}); ok {
			tx.charge(pendingWork)
			s.groups.acknowledge(p)
			acknowledged++
		}
	}
	return Int(acknowledged), nil
}

// xpendingOptions are the arguments of the extended form of XPENDING, which lists individual entries.
type xpendingOptions struct {
	idle     Millis
	from, to streamID
	count    int64
	consumer []byte // name of the consumer whose entries are listed; nil for the whole group
}

func parseXpending(args [][]byte) (o xpendingOptions, err error) {
	if len(args) < 6 || len(args) > 9 {
		return o, ErrSyntax
	}
	rest := args[3:]
	if is(rest[0], "IDLE") {
		idle, err := intArg(rest[1])
		if err != nil {
			return o, err
		}
		if len(args) < 8 {
			return o, ErrSyntax
		}
		o.idle, rest = Millis(idle), rest[2:]
	}
	o.count, err = streamCountArg(rest[2])
	if err != nil {
		return o, err
	}
	o.from, o.to, err = streamRangeArgs(rest[0], rest[1])
	if len(rest) > 3 {
		o.consumer = rest[3]
	}
	return o, err
}

func xpendingCommand(tx *Tx, args [][]byte) (Reply, error) {
	var o xpendingOptions
	var err error
	if len(args) > 3 {
		o, err = parseXpending(args)
		if err != nil {
			return nil, err
		}
	}
	s, group, ok, err := getGroup(tx, args[1], args[2])
	switch {
	case err != nil:
		return nil, err
	case !ok:
		return nil, errNoGroup(args[1], args[2], "")
	case len(args) == 3:
		return s.pendingSummary(tx, group), nil
	}
	entries := s.groups.pendingIn(group, o.from)
	if o.consumer != nil {
		c, ok := s.groups.consumer(group, o.consumer)
		if !ok {
			return EmptyArray, nil
		}
		entries = s.groups.ownedBy(c.consumerName, o.from)
	}
	var list Builder
	n := int64(0)
	for p := range while(entries, func(p pendingEntry) bool { return n < o.count && !o.to.before(p.id) }) {
		tx.visits(1)
		idle := tx.Now() - p.delivered
		if idle < o.idle && o.idle != 0 {
			continue
		}
		n++
		list.Array(4)
		list.streamID(p.id)
		list.BulkString(p.consumer.name)
		list.Int(int64(max(0, idle)))
		list.Int(p.deliveries)
		tx.checkReply(&list) // check the reply's length after each entry, because a consumer's name can be long
	}
	var b Builder
	b.Array(int(n))
	b.Append(list.Reply())
	return b.Reply(), nil
}

// pendingSummary returns the reply to the summary form of XPENDING: the number of a group's pending entries, their
// smallest and greatest id, and the number for each consumer.
func (s *stream) pendingSummary(tx *Tx, group streamGroup) Reply {
	var b Builder
	b.Array(4)
	tx.supplement(2 * pendingWork)
	n := s.groups.countPending(group)
	b.Int(int64(n))
	if n == 0 {
		b.Nil()
		b.Nil()
		b.NilArray()
		return b.Reply()
	}
	first := s.groups.pending.Rank(pendingEntry{group: group.number})
	b.streamID(s.groups.pending.At(first).id)
	b.streamID(s.groups.pending.At(first + n - 1).id)
	var list Builder
	consumers := 0
	for c := range s.groups.consumersOf(group) {
		tx.visits(1)
		if owned := s.groups.countOwned(c); owned > 0 {
			consumers++
			list.Array(2)
			list.BulkString(c.name)
			list.Bulk(strconv.AppendInt(nil, int64(owned), 10))
			tx.checkReply(&list)
		}
	}
	b.Array(consumers)
	b.Append(list.Reply())
	return b.Reply()
}

// claim is the state of an XCLAIM or XAUTOCLAIM, which transfers pending entries to another consumer.
type claim struct {
	tx       *Tx
	key      []byte
	s        *stream
	group    streamGroup
	name     []byte // name of the consumer that receives the entries
	consumer streamConsumer
	idle     Millis // min-idle-time: entries delivered more recently are not claimed
	time     Millis // delivery time to record for each claimed entry
	retries  int64  // RETRYCOUNT: delivery count to record for each claimed entry; negative if absent
	justID   bool

	claimed int
	list    Builder // reply elements for the entries claimed so far
}

// take transfers the pending entry p, whose stream entry is e, to the claiming consumer. It returns false if p has not
// been idle long enough. The consumer is created only when it gets its first entry.
func (c *claim) take(p pendingEntry, e *streamEntry) bool {
	if p.consumer != nil && c.idle > 0 && c.tx.Now()-p.delivered < c.idle {
		return false
	}
	if c.consumer.consumerName == nil {
		c.consumer = c.s.ensureConsumer(c.tx, c.key, c.group, c.name)
	}
	c.tx.charge(pendingWork)
	p.consumer, p.delivered = c.consumer.consumerName, c.time
	switch {
	case c.retries >= 0:
		p.deliveries = c.retries
	case !c.justID:
		p.deliveries++
	}
	c.s.groups.deliver(p)
	c.claimed++
	if c.justID {
		c.list.streamID(p.id)
	} else {
		c.tx.visits(1 + e.fields)
		c.list.streamEntry(e)
		c.tx.checkReply(&c.list)
	}
	return true
}

func (c *claim) appendTo(b *Builder) {
	b.Array(c.claimed)
	b.Append(c.list.Reply())
}

// xclaimOptions are the options of XCLAIM.
type xclaimOptions struct {
	ids     []streamID
	force   bool
	justID  bool
	time    Millis // delivery time to record, from IDLE or TIME; the current time by default
	retries int64  // value of RETRYCOUNT; -1 if the option is absent
	last    streamID
}

func parseXclaim(args [][]byte, now Millis) (o xclaimOptions, err error) {
	o.time, o.retries = -1, -1
	i := 5
	for ; i < len(args); i++ {
		id, err := streamIDArg(args[i], 0)
		if err != nil {
			break
		}
		o.ids = append(o.ids, id)
	}
	number := func(name string) int64 {
		i++
		n, isInt := ParseInt(args[i])
		if !isInt {
			err = NewError("ERR", "Invalid "+name+" option argument for XCLAIM")
		}
		return n
	}
	for ; i < len(args) && err == nil; i++ {
		more := i+1 < len(args)
		switch {
		case is(args[i], "FORCE"):
			o.force = true
		case is(args[i], "JUSTID"):
			o.justID = true
		case is(args[i], "IDLE") && more:
			o.time = now - Millis(number("IDLE"))
		case is(args[i], "TIME") && more:
			o.time = Millis(number("TIME"))
		case is(args[i], "RETRYCOUNT") && more:
			o.retries = number("RETRYCOUNT")
		case is(args[i], "LASTID") && more:
			i++
			o.last, err = streamIDArg(args[i], 0)
		default:
			err = NewError("ERR", "Unrecognized XCLAIM option '"+string(args[i])+"'")
		}
	}
	if o.time < 0 || o.time > now { // an implausible delivery time is no error, because the client's clock may be wrong
		o.time = now
	}
	return o, err
}

func xclaimCommand(tx *Tx, args [][]byte) (Reply, error) {
	_, group, ok, err := getGroup(tx, args[1], args[2])
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, errNoGroup(args[1], args[2], "")
	}
	idle, isInt := ParseInt(args[4])
	if !isInt {
		return nil, NewError("ERR", "Invalid min-idle-time argument for XCLAIM")
	}
	o, err := parseXclaim(args, tx.Now())
	if err != nil {
		return nil, err
	}
	s, _, _ := edit[*stream](tx, args[1])
	if group.last.before(o.last) {
		group.last = o.last
		s.groups.byName.Set(group)
	}
	c := claim{tx: tx, key: args[1], s: s, group: group, name: args[3],
		idle: Millis(idle), time: o.time, retries: o.retries, justID: o.justID}
	for _, id := range o.ids {
		tx.charge(s.elementsScanned(id))
		s.chargeSeek(tx, id)
		p, pending := s.groups.pending.Get(pendingEntry{group: group.number, id: id})
		e, exists := s.find(id)
		switch {
		case !exists && pending:
			tx.charge(pendingWork)
			s.groups.acknowledge(p)
		case exists && pending:
			c.take(p, &e)
		case exists && o.force:
			c.take(pendingEntry{group: group.number, id: id, deliveries: 1}, &e)
		}
	}
	var b Builder
	c.appendTo(&b)
	return b.Reply(), nil
}

// xautoclaimOptions are the arguments of XAUTOCLAIM.
type xautoclaimOptions struct {
	idle   Millis
	from   streamID
	count  int64
	justID bool
}

func parseXautoclaim(args [][]byte) (o xautoclaimOptions, err error) {
	idle, isInt := ParseInt(args[4])
	if !isInt {
		return o, NewError("ERR", "Invalid min-idle-time argument for XAUTOCLAIM")
	}
	o.idle, o.count = Millis(idle), 100
	o.from, err = streamEndArg(args[5], true)
	if err != nil {
		return o, err
	}
	for i := 6; i < len(args); i++ {
		switch {
		case is(args[i], "COUNT") && i+1 < len(args):
			const most = math.MaxInt64 / 16 // largest COUNT that Redis accepts
			i++
			if n, ok := ParseInt(args[i]); ok && 0 < n && n <= most {
				o.count = n
			} else {
				return o, NewError("ERR", "COUNT must be > 0")
			}
		case is(args[i], "JUSTID"):
			o.justID = true
		default:
			return o, ErrSyntax
		}
	}
	return o, nil
}

func xautoclaimCommand(tx *Tx, args [][]byte) (Reply, error) {
	o, err := parseXautoclaim(args)
	if err != nil {
		return nil, err
	}
	_, group, ok, err := getGroup(tx, args[1], args[2])
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, errNoGroup(args[1], args[2], "")
	}
	s, _, _ := edit[*stream](tx, args[1])
	c := claim{tx: tx, key: args[1], s: s, group: group, name: args[3],
		idle: o.idle, time: tx.Now(), retries: -1, justID: o.justID}
	const attempts = 10 // as in Redis, at most this many pending entries are examined per unit of COUNT
	var deleted []streamID
	p, more := s.groups.nextPending(group, o.from)
	for looked := int64(0); more && looked < attempts*o.count && int64(c.claimed+len(deleted)) < o.count; looked++ {
		tx.visits(1)
		tx.charge(s.elementsScanned(p.id) / 4)
		s.chargeSeek(tx, p.id)
		if e, exists := s.find(p.id); exists {
			c.take(p, &e)
		} else {
			tx.charge(pendingWork)
			s.groups.acknowledge(p)
			deleted = append(deleted, p.id)
		}
		after, ok := p.id.next()
		if !ok && tx.since(finiteAutoclaims) {
			p = pendingEntry{} // no entry can follow the greatest id, so the scan is complete
			break
		}
		p, more = s.groups.nextPending(group, after)
	}
	var b Builder
	b.Array(3)
	b.streamID(p.id) // cursor for the next XAUTOCLAIM; 0-0 if the scan is complete
	c.appendTo(&b)
	b.Array(len(deleted))
	for _, id := range deleted {
		b.streamID(id)
	}
	return b.Reply(), nil
}
