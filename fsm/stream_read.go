package fsm

import (
	"iter"
	"math"
	"strconv"
)

// streamReadCommands are XREAD, XREADGROUP and the internal XAWAIT. Their handlers never block. A client blocked in
// XREAD waits at its own node, which checks for new entries with XAWAIT. A client blocked in XREADGROUP is registered
// in the replicated state by the internal command AWAIT.
var streamReadCommands = []Command{
	{Name: "XAWAIT", Arity: -4, Flags: ReadOnly | Partial | Internal, Keys: KeySpec{Streams: 1}, Group: "stream", Since: notInRedis,
		Summary: "Answers like XREAD, or with the ids after which a client has to wait for entries.", Syntax: "[COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]",
		Cost: "As XREAD.", Run: xawaitCommand},
	{Name: "XREAD", Arity: -4, Flags: ReadOnly | Blocking | Partial, Keys: KeySpec{Streams: 1}, Group: "stream", Since: "5.0.0",
		Summary: "Returns the entries of streams after given ids.", Syntax: "[COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]",
		Cost: "O(log(N)+M) per stream, to read M of its N entries",
		Run:  xreadCommand},
	{Name: "XREADGROUP", Arity: -7, Flags: Write | Blocking | Partial | LongReply, Keys: KeySpec{Streams: 4}, KeyFlags: "RO access", Group: "stream", Since: "5.0.0",
		Summary: "Returns new entries for a consumer of a group, or its pending ones.",
		Syntax:  "GROUP group consumer [COUNT count] [BLOCK milliseconds] [NOACK] STREAMS key [key ...] id [id ...]",
		Cost:    "O(M*log(N)) per stream, to deliver M entries with N pending",
		Run:     xreadgroupCommand},
}

// xreadOptions are the options of XREAD and XREADGROUP.
type xreadOptions struct {
	count           int64 // COUNT: the most entries to return per stream; 0 for no limit
	group, consumer []byte
	noAck, blocks   bool
	keys, ids       [][]byte
}

// parseXread parses a command line of XREAD, or of XREADGROUP if inGroup is set. inScript forbids the option BLOCK.
func parseXread(args [][]byte, inGroup, inScript bool) (o xreadOptions, err error) {
	for i := 1; i < len(args); i++ {
		left := len(args) - 1 - i
		switch {
		case is(args[i], "BLOCK") && left > 0:
			if inScript {
				return o, NewError("ERR", string(args[0])+" command is not allowed with BLOCK option from scripts")
			}
			i++
			o.blocks = true
			_, err = blockTime(args[i])
		case is(args[i], "COUNT") && left > 0:
			i++
			o.count, err = streamCountArg(args[i])
		case is(args[i], "STREAMS") && left > 0:
			rest := args[i+1:]
			if len(rest)%2 != 0 {
				return o, NewError("ERR", "Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified.")
			}
			o.keys, o.ids = rest[:len(rest)/2], rest[len(rest)/2:]
			if inGroup && o.group == nil {
				return o, NewError("ERR", "Missing GROUP option for XREADGROUP")
			}
			return o, nil
		case is(args[i], "GROUP") && left > 1:
			if !inGroup {
				return o, NewError("ERR", "The GROUP option is only supported by XREADGROUP. You called XREAD instead.")
			}
			o.group, o.consumer = args[i+1], args[i+2]
			i += 2
		case is(args[i], "NOACK"):
			if !inGroup {
				return o, NewError("ERR", "The NOACK option is only supported by XREADGROUP. You called XREAD instead.")
			}
			o.noAck = true
		default:
			return o, ErrSyntax
		}
		if err != nil {
			return o, err
		}
	}
	return o, ErrSyntax
}

// blockTime parses the timeout of BLOCK in milliseconds; 0 means no timeout.
func blockTime(arg []byte) (Millis, error) {
	n, ok := ParseInt(arg)
	switch {
	case !ok:
		return 0, NewError("ERR", "timeout is not an integer or out of range")
	case n < 0:
		return 0, NewError("ERR", "timeout is negative")
	}
	return Millis(min(n, math.MaxInt64/2)), nil // capped so that adding the current time cannot overflow
}

func xreadCommand(tx *Tx, args [][]byte) (Reply, error) {
	o, err := parseXread(args, false, tx.script != nil)
	if err != nil {
		return nil, err
	}
	reply, _, err := tx.readStreams(o, false)
	return reply, err
}

// xawaitCommand implements the internal XAWAIT, which is XREAD for a client that may block. If there are no entries, it
// replies with the command line for the retry, in which "$" is resolved to an id and BLOCK is omitted. An XAWAIT
// without BLOCK therefore comes from a client that is already blocked, and as in Redis, a key of another type then
// counts as a missing stream.
func xawaitCommand(tx *Tx, args [][]byte) (Reply, error) {
	o, err := parseXread(args, false, false)
	if err != nil {
		return nil, err
	}
	reply, after, err := tx.readStreams(o, !o.blocks)
	if err != nil || !isNull(reply) {
		return reply, err
	}
	var b Builder
	b.Array(4 + 2*len(o.keys))
	b.Bulk(args[0])
	b.BulkString("COUNT")
	b.BulkString(strconv.FormatInt(o.count, 10))
	b.BulkString("STREAMS")
	for _, key := range o.keys {
		b.Bulk(key)
	}
	for _, id := range after {
		b.streamID(id)
	}
	return b.Reply(), nil
}

// readStreams returns the XREAD reply for the keys and ids in o, and also those ids with "$" and "+" resolved. If
// anyType is set, a key of another type is skipped instead of causing WRONGTYPE.
func (tx *Tx) readStreams(o xreadOptions, anyType bool) (reply Reply, after []streamID, err error) {
	after = make([]streamID, len(o.keys))
	for i, arg := range o.ids {
		s, ok, err := get[*stream](tx, o.keys[i])
		if err != nil && !anyType {
			return nil, nil, err
		}
		switch string(arg) {
		case "$":
			if ok {
				after[i] = s.last
			}
		case "+":
			if ok {
				s.chargeSeek(tx, lastStreamID)
				if last, ok := s.edge(true); ok {
					after[i], _ = last.id.previous()
				}
			}
		case ">":
			return nil, nil, NewError("ERR", "The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.")
		default:
			after[i], err = streamIDArg(arg, 0)
			if err != nil {
				return nil, nil, err
			}
		}
	}
	var found streamsReply
	for i, key := range o.keys {
		if s, ok, _ := get[*stream](tx, key); ok && s.chargedHasAfter(tx, after[i]) {
			from, _ := after[i].next()
			s.chargeSeek(tx, from)
			found.add(tx, key, tx.entriesReply(s.entries(from, lastStreamID, false), o.count))
		}
	}
	return found.reply(), after, nil
}

// streamsReply builds the reply to XREAD or XREADGROUP: a key and its entries for each stream that has a result.
type streamsReply struct {
	n       int
	streams Builder
}

func (r *streamsReply) add(tx *Tx, key []byte, entries Reply) {
	r.n++
	r.streams.Bulk(key)
	r.streams.Append(entries)
	tx.checkReply(&r.streams)
}

func (r *streamsReply) reply() Reply {
	if r.n == 0 {
		return NilArray
	}
	var b Builder
	b.Keyed(r.n)
	b.Append(r.streams.Reply())
	return b.Reply()
}

// chargedHasAfter reports whether the stream has entries after id. In a script, the search counts against the step
// budget.
func (s *stream) chargedHasAfter(tx *Tx, id streamID) bool {
	s.chargeSeek(tx, id)
	return s.hasAfter(id)
}

// entriesReply returns an array reply with the first count entries of a sequence, or with all if count is not positive.
func (tx *Tx) entriesReply(entries iter.Seq[streamEntry], count int64) Reply {
	var list Builder
	n := 0
	for e := range entries {
		tx.visits(1 + e.fields)
		list.streamEntry(&e)
		tx.checkReply(&list)
		n++
		if int64(n) == count {
			break
		}
	}
	var b Builder
	b.Array(n)
	b.Append(list.Reply())
	return b.Reply()
}

func errNoGroup(key, group []byte, more string) error {
	return NewError("NOGROUP", "No such key '"+string(key)+"' or consumer group '"+string(group)+"'"+more)
}

func errMeaninglessID(id string) error {
	return NewError("ERR", "The "+id+" ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer "+
		"by specifying a proper ID, or use the > ID to get new messages. The "+id+" ID would just return an empty result set.")
}

// newEntries represents XREADGROUP's special id ">", which asks for entries not yet delivered. It is the greatest id,
// so as in Redis, a client can also send it as a number.
var newEntries = lastStreamID

func xreadgroupCommand(tx *Tx, args [][]byte) (Reply, error) {
	o, err := parseXread(args, true, tx.script != nil)
	if err != nil {
		return nil, err
	}
	after := make([]streamID, len(o.keys))
	for i, arg := range o.ids {
		s, ok, err := get[*stream](tx, o.keys[i])
		if err != nil {
			return nil, err
		}
		if ok {
			_, ok = s.groups.group(o.group)
		}
		switch {
		case !ok:
			return nil, errNoGroup(o.keys[i], o.group, " in XREADGROUP with GROUP option")
		case string(arg) == "$", string(arg) == "+":
			return nil, errMeaninglessID(string(arg))
		case string(arg) == ">":
			after[i] = newEntries
		default:
			after[i], err = streamIDArg(arg, 0)
			if err != nil {
				return nil, err
			}
		}
	}
	var found streamsReply
	for i, key := range o.keys {
		s, _, _ := edit[*stream](tx, key)
		group, _ := s.groups.group(o.group)
		if after[i] != newEntries {
			found.add(tx, key, s.history(tx, s.ensureConsumer(tx, key, group, o.consumer), after[i], o.count))
		} else if s.chargedHasAfter(tx, group.last) {
			found.add(tx, key, s.deliver(tx, group, s.ensureConsumer(tx, key, group, o.consumer), o))
		}
	}
	return found.reply(), nil
}

// ensureConsumer returns the group's consumer with the given name, creates it if necessary, and updates its seen-time.
// As in Redis, XREADGROUP with ">" and the claiming commands create a consumer only if they have an entry for it, so
// their handlers check for an entry before calling ensureConsumer.
func (s *stream) ensureConsumer(tx *Tx, key []byte, group streamGroup, name []byte) streamConsumer {
	c, ok := s.groups.consumer(group, name)
	if !ok {
		c = s.groups.createConsumer(group, name, tx.Now())
		tx.groupChanged("xgroup-createconsumer", key)
	} else if c.seen != tx.Now() {
		c.seen = tx.Now()
		s.groups.consumers.Set(c)
	}
	return c
}

// deliver implements XREADGROUP with the id ">": it returns the entries that the group has not yet delivered, and
// advances the group. Unless NOACK is set, the entries become pending for consumer c.
func (s *stream) deliver(tx *Tx, group streamGroup, c streamConsumer, o xreadOptions) Reply {
	from, _ := group.last.next()
	first := s.firstID()
	room := max(tx.m.room(), alwaysAllowedBytes)
	reply := tx.entriesReply(func(yield func(streamEntry) bool) {
		s.chargeSeek(tx, from)
		for e := range s.entries(from, lastStreamID, false) {
			s.advanceGroup(&group, e.id, first)
			if !o.noAck {
				room -= pendingBytes
				if room < 0 {
					panic(refusal{errOOM})
				}
				tx.charge(pendingWork)
				s.groups.deliver(pendingEntry{group.number, e.id, c.consumerName, tx.Now(), 1})
			}
			if !yield(e) {
				break
			}
		}
	}, o.count)
	s.groups.byName.Set(group)
	return reply
}

// history implements XREADGROUP with an explicit id: it returns up to count of the consumer's pending entries after
// that id, and counts them as delivered again.
func (s *stream) history(tx *Tx, c streamConsumer, after streamID, count int64) Reply {
	from, _ := after.next()
	var list Builder
	var entries []pendingEntry
	for p := range limited(s.groups.ownedBy(c.consumerName, from), count) {
		tx.charge(elementWork)
		entries = append(entries, p)
	}
	for _, p := range entries {
		tx.charge(pendingWork + s.elementsScanned(p.id)/4)
		s.chargeSeek(tx, p.id)
		e, ok := s.find(p.id)
		if !ok {
			list.Array(2)
			list.streamID(p.id)
			list.NilArray()
			tx.checkReply(&list)
			continue
		}
		tx.visits(1 + e.fields)
		list.streamEntry(&e)
		tx.checkReply(&list)
		p.delivered = tx.Now()
		p.deliveries++
		s.groups.deliver(p)
	}
	var b Builder
	b.Array(len(entries))
	b.Append(list.Reply())
	return b.Reply()
}

// limited visits the first count items of a sequence, or all if count is not positive.
func limited[T any](items iter.Seq[T], count int64) iter.Seq[T] {
	n := int64(0)
	return func(yield func(T) bool) {
		for item := range items {
			n++
			if !yield(item) || n == count {
				return
			}
		}
	}
}
