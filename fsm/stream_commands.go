package fsm

// streamCommands are the commands that add, delete and list the entries of a stream. The other stream commands are in
// streamReadCommands, streamGroupCommands, streamPendingCommands and streamInfoCommands.
var streamCommands = []Command{
	{Name: "XADD", Arity: -5, Flags: Write | DenyOOM | Fast, Keys: firstKey, Group: "stream", Since: "5.0.0",
		Summary: "Adds an entry to a stream, and optionally trims it.",
		Syntax:  "key [NOMKSTREAM] [<MAXLEN | MINID> [= | ~] threshold [LIMIT count]] <* | id> field value [field value ...]",
		Cost:    "O(log(N)) for a stream of N entries, plus the cost of XTRIM if it trims", Run: xaddCommand},
	{Name: "XDEL", Arity: -3, Flags: Write | Fast, Keys: firstKey, KeyFlags: "RW delete", Group: "stream", Since: "5.0.0",
		Summary: "Deletes stream entries by id, and returns how many existed.", Syntax: "key id [id ...]",
		Cost: "O(M*log(N)) to delete M of N entries", Run: xdelCommand},
	{Name: "XLEN", Arity: 2, Flags: ReadOnly | Fast, Keys: firstKey, KeyFlags: "RO", Group: "stream", Since: "5.0.0",
		Summary: "Counts a stream's entries; a missing key has 0.", Syntax: "key", Cost: "O(1)", Run: xlenCommand},
	{Name: "XRANGE", Arity: -4, Flags: ReadOnly | Partial, Keys: firstKey, Group: "stream", Since: "5.0.0",
		Summary: "Returns the entries of a stream with ids in a range.", Syntax: "key start end [COUNT count]", Cost: xrangeCost, Run: xrangeCommand(false)},
	{Name: "XREVRANGE", Arity: -4, Flags: ReadOnly | Partial, Keys: firstKey, Group: "stream", Since: "5.0.0",
		Summary: "Returns the entries of a stream with ids in a range, in reverse order.", Syntax: "key end start [COUNT count]", Cost: xrangeCost, Run: xrangeCommand(true)},
	{Name: "XSETID", Arity: -3, Flags: Write | DenyOOM | Fast, Keys: firstKey, Group: "stream", Since: "5.0.0",
		Summary: "Sets the last id of a stream. Intended for tools that copy streams.",
		Syntax:  "key last-id [ENTRIESADDED entries-added] [MAXDELETEDID max-deleted-id]", Cost: "O(1)", Run: xsetidCommand},
	{Name: "XTRIM", Arity: -4, Flags: Write | Partial, Keys: firstKey, KeyFlags: "RW delete", Group: "stream", Since: "5.0.0",
		Summary: "Trims old entries from a stream.", Syntax: "key <MAXLEN | MINID> [= | ~] threshold [LIMIT count]",
		Cost: "O(B*log(N)) to drop B of the stream's N blocks",
		Run:  xtrimCommand},
}

const xrangeCost = "O(log(N)+M) to read M of N entries"

// xaddOptions are the options of XADD and XTRIM.
type xaddOptions struct {
	mustExist bool // NOMKSTREAM: do not create a missing stream
	trims     bool
	trim      trimming

	auto    bool // the id is "*", so it is generated from the current time
	autoSeq bool // the id is like "5-*", so only its sequence number is generated
	id      streamID
	pairs   [][]byte
}

// parseXadd parses the arguments after the key of XADD, or of XTRIM if hasEntry is false.
func (l *encodingLimits) parseXadd(args [][]byte, hasEntry bool) (o xaddOptions, err error) {
	limited, found := false, false
	for i := 0; i < len(args) && !found; i++ {
		left := len(args) - 1 - i
		switch {
		case hasEntry && string(args[i]) == "*":
			o.auto, found, o.pairs = true, true, args[i+1:]
		case (is(args[i], "MAXLEN") || is(args[i], "MINID")) && left > 0:
			if o.trims {
				return o, NewError("ERR", "syntax error, MAXLEN and MINID options at the same time are not compatible")
			}
			o.trims, o.trim.byID, o.trim.approx = true, is(args[i], "MINID"), false
			if sign := string(args[i+1]); left > 1 && (sign == "~" || sign == "=") {
				o.trim.approx = sign == "~"
				i++
			}
			i++
			if err := o.trim.threshold(args[i]); err != nil {
				return o, err
			}
		case is(args[i], "LIMIT") && left > 0:
			i++
			o.trim.limit, err = intArg(args[i])
			if err != nil {
				return o, err
			}
			if o.trim.limit < 0 {
				return o, NewError("ERR", "The LIMIT argument must be >= 0.")
			}
			limited = true
		case hasEntry && is(args[i], "NOMKSTREAM"):
			o.mustExist = true
		case hasEntry:
			o.id, o.autoSeq, err = newStreamIDArg(args[i])
			if err != nil {
				return o, err
			}
			found, o.pairs = true, args[i+1:]
		default:
			return o, ErrSyntax
		}
	}
	if o.trim.approx && !limited {
		o.trim.limit = l.trimLimit()
	}
	return o, o.checkTrim(limited, hasEntry)
}

func (t *trimming) threshold(arg []byte) (err error) {
	if t.byID {
		t.minID, err = streamIDArg(arg, 0)
		return err
	}
	t.maxLen, err = intArg(arg)
	if err == nil && t.maxLen < 0 {
		err = NewError("ERR", "The MAXLEN argument must be >= 0.")
	}
	return err
}

// checkTrim validates the combination of trimming options. limited means that LIMIT was given, and hasEntry that the
// command is XADD instead of XTRIM.
func (o *xaddOptions) checkTrim(limited, hasEntry bool) error {
	switch {
	case limited && o.trim.limit > 0 && !o.trims:
		return NewError("ERR", "syntax error, LIMIT cannot be used without specifying a trimming strategy")
	case !hasEntry && !o.trims:
		return NewError("ERR", "syntax error, XTRIM must be called with a trimming strategy")
	case limited && !o.trim.approx:
		return NewError("ERR", "syntax error, LIMIT cannot be used without the special ~ option")
	}
	return nil
}

// newStreamIDArg parses the id of XADD's new entry. autoSeq reports that the id is like "5-*", with the sequence number
// left to be generated.
func newStreamIDArg(arg []byte) (id streamID, autoSeq bool, err error) {
	if n := len(arg) - 2; n > 0 && string(arg[n:]) == "-*" {
		id, err = streamIDArg(arg[:n], 0)
		return id, true, err
	}
	id, err = streamIDArg(arg, 0)
	return id, false, err
}

// nextID returns the id for XADD's new entry, given the stream's last id and the current time. ok is false if the id
// would not be greater than last.
func (o *xaddOptions) nextID(last streamID, now Millis) (id streamID, ok bool) {
	switch {
	case o.auto && uint64(now) > last.ms:
		return streamID{ms: uint64(now)}, true
	case o.auto:
		return last.next()
	case o.autoSeq && o.id.ms == last.ms:
		id, ok = last.next()
		return id, ok && id.ms == last.ms
	}
	return o.id, last.before(o.id)
}

func xaddCommand(tx *Tx, args [][]byte) (Reply, error) {
	o, err := tx.m.limits.parseXadd(args[2:], true)
	switch {
	case err != nil:
		return nil, err
	case len(o.pairs) == 0 || len(o.pairs)%2 != 0:
		return nil, ErrArity("xadd")
	case !o.auto && !o.autoSeq && o.id == streamID{}:
		return nil, NewError("ERR", "The ID specified in XADD must be greater than 0-0")
	}
	s, there, err := get[*stream](tx, args[1])
	if err != nil || !there && o.mustExist {
		return Nil, err
	}
	last := streamID{}
	if there {
		last = s.last
	}
	id, ok := o.nextID(last, tx.Now())
	switch {
	case last == lastStreamID:
		return nil, NewError("ERR", "The stream has exhausted the last possible ID, unable to add more items")
	case !ok:
		return nil, NewError("ERR", "The ID specified in XADD is equal or smaller than the target stream top item")
	case lineBytes(o.pairs) > 1<<30:
		return nil, NewError("ERR", "Elements are too large to be stored")
	}
	s, _ = getOrCreate(tx, args[1], newStream)
	s.add(id, o.pairs, &tx.m.limits)
	tx.changed(streamEvent, "xadd", args[1])
	if o.trims && s.chargedTrim(tx, o.trim) > 0 {
		tx.changed(streamEvent, "xtrim", args[1])
	}
	return BulkString(id.String()), nil
}

func xtrimCommand(tx *Tx, args [][]byte) (Reply, error) {
	o, err := tx.m.limits.parseXadd(args[2:], false)
	if err != nil {
		return nil, err
	}
	s, ok, err := edit[*stream](tx, args[1])
	if err != nil || !ok {
		return Int(0), err
	}
	deleted := s.chargedTrim(tx, o.trim)
	tx.visits(int(deleted))
	if deleted > 0 {
		tx.changed(streamEvent, "xtrim", args[1])
	}
	return Int(deleted), nil
}

// chargedTrim trims like stream.trim. If a script has called the command, it also counts the scan of the stream's first
// block against the script's step limit. An exact trim by id scans that block twice.
func (s *stream) chargedTrim(tx *Tx, t trimming) (deleted int64) {
	if t.byID {
		s.chargeSeek(tx, streamID{})
	}
	if !t.approx && (t.byID || int64(s.n) > t.maxLen) {
		s.chargeSeek(tx, streamID{})
	}
	return s.trim(t)
}

func xlenCommand(tx *Tx, args [][]byte) (Reply, error) {
	s, ok, err := get[*stream](tx, args[1])
	if err != nil || !ok {
		return Int(0), err
	}
	return Int(int64(s.n)), nil
}

// streamIDArgs parses a list of stream ids. A missing sequence number is 0.
func streamIDArgs(args [][]byte) (ids []streamID, err error) {
	ids = make([]streamID, len(args))
	for i, arg := range args {
		ids[i], err = streamIDArg(arg, 0)
		if err != nil {
			return nil, err
		}
	}
	return ids, nil
}

func xdelCommand(tx *Tx, args [][]byte) (Reply, error) {
	if _, ok, err := get[*stream](tx, args[1]); err != nil || !ok {
		return Int(0), err
	}
	ids, err := streamIDArgs(args[2:])
	if err != nil {
		return nil, err
	}
	s, _, _ := edit[*stream](tx, args[1])
	deleted := 0
	for _, id := range ids {
		tx.charge(s.elementsScanned(id))
		s.chargeSeek(tx, id)
		if s.delete(id) {
			deleted++
			if s.deleted.before(id) {
				s.deleted = id
			}
		}
	}
	if deleted > 0 {
		tx.changed(streamEvent, "xdel", args[1])
	}
	return Int(int64(deleted)), nil
}

// streamCountArg parses the COUNT of XRANGE and similar commands. A negative count becomes 0.
func streamCountArg(arg []byte) (int64, error) {
	n, err := intArg(arg)
	return max(n, 0), err
}

func xrangeCommand(backward bool) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		start, end := args[2], args[3]
		if backward {
			start, end = end, start
		}
		from, to, err := streamRangeArgs(start, end)
		if err != nil {
			return nil, err
		}
		count := int64(-1)
		for i := 4; i < len(args); i += 2 {
			if !is(args[i], "COUNT") || i+1 == len(args) {
				return nil, ErrSyntax
			}
			count, err = streamCountArg(args[i+1])
			if err != nil {
				return nil, err
			}
		}
		s, ok, err := get[*stream](tx, args[1])
		switch {
		case err != nil || !ok:
			return EmptyArray, err
		case count == 0:
			return NilArray, nil
		}
		if backward {
			s.chargeSeek(tx, to)
		} else {
			s.chargeSeek(tx, from)
		}
		return tx.entriesReply(s.entries(from, to, backward), count), nil
	}
}

// xsetidOptions are the options of XSETID.
type xsetidOptions struct {
	last, deleted streamID
	added         int64 // value of ENTRIESADDED; -1 if the option is absent
}

func parseXsetid(args [][]byte) (o xsetidOptions, err error) {
	o.added = -1
	o.last, err = streamIDArg(args[2], 0)
	if err != nil {
		return o, err
	}
	for i := 3; i < len(args); i += 2 {
		switch {
		case i+1 == len(args):
			return o, ErrSyntax
		case is(args[i], "ENTRIESADDED"):
			o.added, err = intArg(args[i+1])
			if err == nil && o.added < 0 {
				err = NewError("ERR", "entries_added must be positive")
			}
		case is(args[i], "MAXDELETEDID"):
			o.deleted, err = streamIDArg(args[i+1], 0)
			if err == nil && o.last.before(o.deleted) {
				err = NewError("ERR", "The ID specified in XSETID is smaller than the provided max_deleted_entry_id")
			}
		default:
			err = ErrSyntax
		}
		if err != nil {
			return o, err
		}
	}
	return o, nil
}

func xsetidCommand(tx *Tx, args [][]byte) (Reply, error) {
	o, err := parseXsetid(args)
	if err != nil {
		return nil, err
	}
	s, ok, err := get[*stream](tx, args[1])
	switch {
	case err != nil:
		return nil, err
	case !ok:
		return nil, ErrNoSuchKey
	}
	s.chargeSeek(tx, lastStreamID)
	if newest, ok := s.edge(true); ok {
		switch {
		case o.last.before(newest.id):
			return nil, NewError("ERR", "The ID specified in XSETID is smaller than the target stream top item")
		case o.added >= 0 && o.added < int64(s.n):
			return nil, NewError("ERR", "The entries_added specified in XSETID is smaller than the target stream length")
		}
	}
	s, _, _ = edit[*stream](tx, args[1])
	s.last = o.last
	if o.added >= 0 {
		s.added = uint64(o.added)
	}
	if o.deleted != (streamID{}) {
		s.deleted = o.deleted
	}
	tx.changed(streamEvent, "xsetid", args[1])
	return OK, nil
}
