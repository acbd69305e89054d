package fsm

import (
	"math"
	"strconv"
)

var hashCommands = []Command{
	{Name: "HDEL", Arity: -3, Flags: Write | Fast, Keys: firstKey, KeyFlags: "RW delete", Group: "hash", Since: "2.0.0",
		Summary: "Deletes hash fields, and the key if none remains.", Syntax: "key field [field ...]",
		Cost: "O(N) for N fields", Run: hdelCommand},
	{Name: "HEXISTS", Arity: 3, Flags: ReadOnly | Fast, Keys: firstKey, KeyFlags: "RO", Group: "hash", Since: "2.0.0",
		Summary: "Checks whether a hash field exists.", Syntax: "key field", Cost: "O(1)", Run: hexistsCommand},
	{Name: "HEXPIRE", Arity: -6, Flags: Write | DenyOOM | Fast, Keys: firstKey, Group: "hash", Since: "7.4.0",
		Summary: "Sets the TTL of hash fields in seconds.", Syntax: "key seconds " + fieldConditions + fieldsSyntax,
		Cost: fieldsCost, Run: hexpireCommand("hexpire", 1000, false)},
	{Name: "HEXPIREAT", Arity: -6, Flags: Write | DenyOOM | Fast, Keys: firstKey, Group: "hash", Since: "7.4.0",
		Summary: "Sets the Unix time in seconds at which fields of a hash expire.", Syntax: "key unix-time-seconds " + fieldConditions + fieldsSyntax,
		Cost: fieldsCost, Run: hexpireCommand("hexpireat", 1000, true)},
	{Name: "HEXPIRETIME", Arity: -5, Flags: ReadOnly | Fast, Keys: firstKey, Group: "hash", Since: "7.4.0",
		Summary: "Returns the Unix times in seconds at which fields of a hash expire.", Syntax: "key " + fieldsSyntax,
		Cost: fieldsCost, Run: httlCommand(1000, true)},
	{Name: "HGET", use: readsKey, Arity: 3, Flags: ReadOnly | Fast | LongReply, Keys: firstKey, Group: "hash", Since: "2.0.0",
		Summary: "Reads one hash field, or returns nil if it is missing.", Syntax: "key field", Cost: "O(1)", Run: hgetCommand},
	{Name: "HGETALL", use: readsKey, Arity: 2, Flags: ReadOnly, Keys: firstKey, Group: "hash", Since: "2.0.0",
		Summary: "Reads a whole hash, as pairs of field and value.", Syntax: "key", Cost: "O(N) for a hash with N fields", Run: hgetallCommand},
	{Name: "HGETDEL", Arity: -5, Flags: Write | Fast | LongReply, Keys: firstKey, KeyFlags: "RW access delete", use: readsKey | changesKey, Group: "hash", Since: "8.0.0",
		Summary: "Behaves as HMGET, and then deletes those fields.", Syntax: "key " + fieldsSyntax,
		Cost: fieldsCost, Run: hgetdelCommand},
	{Name: "HGETEX", Arity: -5, Flags: Write | Fast | LongReply, Keys: firstKey, KeyFlags: "RW access update", use: readsKey | changesKey, Group: "hash", Since: "8.0.0",
		Summary: "Returns the values of fields of a hash and sets their expiry.",
		Syntax:  "key [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST] " + fieldsSyntax,
		Cost:    fieldsCost, Run: hgetexCommand},
	{Name: "HINCRBY", Arity: 4, Flags: Write | DenyOOM | Fast, Keys: firstKey, KeyFlags: "RW access update", Group: "hash", Since: "2.0.0",
		Summary: "Adds an integer to a hash field and returns the result. A missing field counts as 0.", Syntax: "key field increment", Cost: "O(1)", Run: hincrbyCommand},
	{Name: "HINCRBYFLOAT", Arity: 4, Flags: Write | DenyOOM | Fast, Keys: firstKey, KeyFlags: "RW access update", Group: "hash", Since: "2.6.0",
		Summary: "Adds a floating-point number to a hash field and returns the result. A missing field counts as 0.",
		Syntax:  "key field increment", Cost: "O(1)", Run: hincrbyfloatCommand},
	{Name: "HKEYS", Arity: 2, Flags: ReadOnly, Keys: firstKey, Group: "hash", Since: "2.0.0",
		Summary: "Lists a hash's field names, without their values.", Syntax: "key", Cost: "O(N) for a hash with N fields", Run: hkeysCommand},
	{Name: "HLEN", Arity: 2, Flags: ReadOnly | Fast, Keys: firstKey, KeyFlags: "RO", Group: "hash", Since: "2.0.0",
		Summary: "Counts the fields of a hash.", Syntax: "key", Cost: "O(1)", Run: hlenCommand},
	{Name: "HMGET", use: readsKey, Arity: -3, Flags: ReadOnly | Fast | LongReply, Keys: firstKey, Group: "hash", Since: "2.0.0",
		Summary: "Reads several hash fields, with nil for each missing one.", Syntax: "key field [field ...]", Cost: "O(N) for N fields", Run: hmgetCommand},
	{Name: "HMSET", Arity: -4, Flags: Write | DenyOOM | Fast, Keys: firstKey, Group: "hash", Since: "2.0.0",
		Summary: "Sets fields of a hash; deprecated in favor of HSET.", Syntax: "key field value [field value ...]",
		Cost: "O(N) for N fields", Run: hmsetCommand},
	{Name: "HPERSIST", Arity: -5, Flags: Write | Fast, Keys: firstKey, Group: "hash", Since: "7.4.0",
		Summary: "Removes the TTL of hash fields.", Syntax: "key " + fieldsSyntax, Cost: fieldsCost, Run: hpersistCommand},
	{Name: "HPEXPIRE", Arity: -6, Flags: Write | DenyOOM | Fast, Keys: firstKey, Group: "hash", Since: "7.4.0",
		Summary: "Sets the TTL of hash fields in milliseconds.", Syntax: "key milliseconds " + fieldConditions + fieldsSyntax,
		Cost: fieldsCost, Run: hexpireCommand("hpexpire", 1, false)},
	{Name: "HPEXPIREAT", Arity: -6, Flags: Write | DenyOOM | Fast, Keys: firstKey, Group: "hash", Since: "7.4.0",
		Summary: "Sets the Unix time in milliseconds at which fields of a hash expire.", Syntax: "key unix-time-milliseconds " + fieldConditions + fieldsSyntax,
		Cost: fieldsCost, Run: hexpireCommand("hpexpireat", 1, true)},
	{Name: "HPEXPIRETIME", Arity: -5, Flags: ReadOnly | Fast, Keys: firstKey, Group: "hash", Since: "7.4.0",
		Summary: "Returns the Unix times in milliseconds at which fields of a hash expire.", Syntax: "key " + fieldsSyntax,
		Cost: fieldsCost, Run: httlCommand(1, true)},
	{Name: "HPTTL", Arity: -5, Flags: ReadOnly | Fast, Keys: firstKey, Group: "hash", Since: "7.4.0",
		Summary: "Tells how many milliseconds each field has left: -1 without a TTL, and -2 if it is missing.", Syntax: "key " + fieldsSyntax,
		Cost: fieldsCost, Run: httlCommand(1, false)},
	{Name: "HRANDFIELD", Arity: -2, Flags: ReadOnly, Keys: firstKey, Group: "hash", Since: "6.2.0",
		Summary: "Samples a hash's fields; a negative count allows repeats.", Syntax: "key [count [WITHVALUES]]",
		Cost: "O(N) for N fields returned", Run: hrandfieldCommand},
	{Name: "HSCAN", Arity: -3, Flags: ReadOnly | Partial | ChecksReply, Keys: firstKey, Group: "hash", Since: "2.8.0",
		Summary: "Reads the next page of a hash, and returns it with the cursor to continue from.", Syntax: "key cursor [MATCH pattern] [COUNT count] [NOVALUES]",
		Cost: "O(1) for each call", Run: hscanCommand},
	{Name: "HSET", Arity: -4, Flags: Write | DenyOOM | Fast, Keys: firstKey, Group: "hash", Since: "2.0.0",
		Summary: "Sets fields of a hash, creating the key if needed.", Syntax: "key field value [field value ...]",
		Cost: "O(N) for N fields", Run: hsetCommand},
	{Name: "HSETEX", Arity: -6, Flags: Write | DenyOOM | Fast, Keys: firstKey, Group: "hash", Since: "8.0.0",
		Summary: "Sets hash fields and their expiry.",
		Syntax: "key [FNX | FXX] [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL] " +
			"FIELDS numfields field value [field value ...]",
		Cost: fieldsCost, Run: hsetexCommand},
	{Name: "HSETNX", Arity: 4, Flags: Write | DenyOOM | Fast, Keys: firstKey, KeyFlags: "RW insert", Group: "hash", Since: "2.0.0",
		Summary: "Sets a field of a hash if it does not exist.", Syntax: "key field value", Cost: "O(1)", Run: hsetnxCommand},
	{Name: "HSTRLEN", Arity: 3, Flags: ReadOnly | Fast, Keys: firstKey, KeyFlags: "RO", Group: "hash", Since: "3.2.0",
		Summary: "Counts the bytes in a hash field; a missing field has 0.", Syntax: "key field", Cost: "O(1)", Run: hstrlenCommand},
	{Name: "HTTL", Arity: -5, Flags: ReadOnly | Fast, Keys: firstKey, Group: "hash", Since: "7.4.0",
		Summary: "Tells how many seconds each field has left: -1 without a TTL, and -2 if it is missing.", Syntax: "key " + fieldsSyntax,
		Cost: fieldsCost, Run: httlCommand(1000, false)},
	{Name: "HVALS", use: readsKey, Arity: 2, Flags: ReadOnly, Keys: firstKey, Group: "hash", Since: "2.0.0",
		Summary: "Lists a hash's values, without their field names.", Syntax: "key", Cost: "O(N) for a hash with N fields", Run: hvalsCommand},
}

const (
	fieldsSyntax    = "FIELDS numfields field [field ...]"
	fieldConditions = "[NX | XX | GT | LT] "
	fieldsCost      = "O(N) for N fields"
)

func hsetCommand(tx *Tx, args [][]byte) (Reply, error) {
	added, err := hset(tx, args, "hset")
	if err != nil {
		return nil, err
	}
	return Int(int64(added)), nil
}

func hmsetCommand(tx *Tx, args [][]byte) (Reply, error) {
	if _, err := hset(tx, args, "hmset"); err != nil {
		return nil, err
	}
	return OK, nil
}

// hset sets the fields of an HSET or HMSET command line, and returns how many of them are new. name is the command's
// name, for the arity error.
func hset(tx *Tx, args [][]byte, name string) (added int, err error) {
	if len(args)%2 != 0 {
		return 0, ErrArity(name)
	}
	h, err := getOrCreate(tx, args[1], newHash)
	if err != nil {
		return 0, err
	}
	for i := 2; i < len(args); i += 2 {
		if h.setField(tx, args[1], hashField{name: args[i], value: args[i+1]}) {
			added++
		}
	}
	tx.changed(hashEvent, "hset", args[1])
	h.finish(tx, args[1])
	return added, nil
}

func hsetnxCommand(tx *Tx, args [][]byte) (Reply, error) {
	_, ok, err := hget(tx, args[1], args[2])
	if err != nil {
		return nil, err
	}
	if ok {
		return Int(0), nil
	}
	return Int(1), hput(tx, args[1], hashField{name: args[2], value: args[3]}, "hset")
}

// hget returns a field of the hash at a key. ok is false if the key or the field is missing or has expired.
func hget(tx *Tx, key, name []byte) (f hashField, ok bool, err error) {
	h, ok, err := get[*hash](tx, key)
	if err != nil || !ok {
		return f, false, err
	}
	f, ok = h.liveField(tx, name)
	return f, ok, nil
}

// hput sets a field of the hash at a key, creating the hash if necessary, and emits the given keyspace event.
func hput(tx *Tx, key []byte, f hashField, event string) error {
	h, err := getOrCreate(tx, key, newHash)
	if err != nil {
		return err
	}
	h.setField(tx, key, f)
	tx.changed(hashEvent, event, key)
	h.finish(tx, key)
	return nil
}

func hdelCommand(tx *Tx, args [][]byte) (Reply, error) {
	h, ok, err := edit[*hash](tx, args[1])
	if err != nil || !ok {
		return Int(0), err
	}
	deleted := 0
	for _, name := range args[2:] {
		if h.deleteField(tx, args[1], name) {
			deleted++
		}
	}
	if deleted > 0 {
		tx.changed(hashEvent, "hdel", args[1])
	}
	h.finish(tx, args[1])
	return Int(int64(deleted)), nil
}

func hgetCommand(tx *Tx, args [][]byte) (Reply, error) {
	f, ok, err := hget(tx, args[1], args[2])
	if err != nil || !ok {
		return Nil, err
	}
	return Bulk(f.value), nil
}

func hexistsCommand(tx *Tx, args [][]byte) (Reply, error) {
	_, ok, err := hget(tx, args[1], args[2])
	return Bool(ok), err
}

func hstrlenCommand(tx *Tx, args [][]byte) (Reply, error) {
	f, _, err := hget(tx, args[1], args[2])
	return Int(int64(len(f.value))), err
}

func hmgetCommand(tx *Tx, args [][]byte) (Reply, error) {
	h, there, err := get[*hash](tx, args[1])
	if err != nil {
		return nil, err
	}
	var b Builder
	b.Array(len(args) - 2)
	for _, name := range args[2:] {
		if !there {
			b.Nil()
		} else if f, ok := h.liveField(tx, name); ok {
			b.Bulk(f.value)
		} else {
			b.Nil()
		}
	}
	return b.Reply(), nil
}

func hlenCommand(tx *Tx, args [][]byte) (Reply, error) {
	h, ok, err := get[*hash](tx, args[1])
	if err != nil || !ok {
		return Int(0), err
	}
	return Int(int64(h.liveCount(tx))), nil
}

func hgetallCommand(tx *Tx, args [][]byte) (Reply, error) {
	h, ok, err := get[*hash](tx, args[1])
	if err != nil {
		return nil, err
	}
	var b Builder
	if !ok {
		b.Map(0)
		return b.Reply(), nil
	}
	if h.tree == nil { // allocate the reply once
		const framing = 16 // bytes that RESP adds to a field's record, about
		b.buf = make([]byte, 0, len(h.packed.Bytes())+framing*h.len())
	}
	b.Map(h.liveCount(tx))
	for f := range h.liveFields(tx) {
		b.Bulk(f.name)
		b.Bulk(f.value)
	}
	return b.Reply(), nil
}

func hkeysCommand(tx *Tx, args [][]byte) (Reply, error) {
	return eachField(tx, args[1], func(f hashField) []byte { return f.name })
}

func hvalsCommand(tx *Tx, args [][]byte) (Reply, error) {
	return eachField(tx, args[1], func(f hashField) []byte { return f.value })
}

func eachField(tx *Tx, key []byte, part func(hashField) []byte) (Reply, error) {
	h, ok, err := get[*hash](tx, key)
	if err != nil || !ok {
		return EmptyArray, err
	}
	var b Builder
	b.Array(h.liveCount(tx))
	for f := range h.liveFields(tx) {
		b.Bulk(part(f))
	}
	return b.Reply(), nil
}

func hincrbyCommand(tx *Tx, args [][]byte) (Reply, error) {
	n, err := intArg(args[3])
	if err != nil {
		return nil, err
	}
	f, ok, err := hget(tx, args[1], args[2])
	if err != nil {
		return nil, err
	}
	var old int64
	if ok {
		old, ok = ParseInt(f.value)
		if !ok {
			return nil, NewError("ERR", "hash value is not an integer")
		}
	}
	sum, fits := addInts(old, n)
	if !fits {
		return nil, ErrOverflow
	}
	return Int(sum), hput(tx, args[1], hashField{args[2], strconv.AppendInt(nil, sum, 10), f.deadline}, "hincrby")
}

func hincrbyfloatCommand(tx *Tx, args [][]byte) (Reply, error) {
	tx.visits(10) // count the slow long double arithmetic as the work of visiting 10 elements
	tx.chargeLongDouble(args[3])
	n, err := parseFloat(args[3])
	if err != nil {
		return nil, err
	}
	if n.IsInf() {
		return nil, NewError("ERR", "value is NaN or Infinity")
	}
	f, ok, err := hget(tx, args[1], args[2])
	if err != nil {
		return nil, err
	}
	sum := n
	if ok {
		tx.chargeLongDouble(f.value)
		old, err := parseFloat(f.value)
		if err != nil {
			return nil, NewError("ERR", "hash value is not a float")
		}
		if old.IsInf() {
			return nil, ErrNaN
		}
		sum = old.Add(old, n)
	}
	if sum.IsInf() || tooBig(sum) {
		return nil, ErrNaN
	}
	text := []byte(formatLongDouble(sum))
	return Bulk(text), hput(tx, args[1], hashField{args[2], text, f.deadline}, "hincrbyfloat")
}

type hrandfieldOptions struct {
	count      int64 // number of fields to return; if negative, -count fields that may repeat
	counted    bool  // a count was given, so the reply is an array
	withValues bool
}

func parseHrandfield(args [][]byte) (o hrandfieldOptions, err error) {
	if len(args) == 2 {
		return o, nil
	}
	o.counted, o.withValues = true, len(args) > 3
	o.count, err = randomCountArg(args[2])
	if err != nil && err != errTooMany {
		return o, err
	}
	switch {
	case len(args) > 4 || o.withValues && !is(args[3], "WITHVALUES"):
		return o, ErrSyntax
	case o.withValues && o.count > math.MaxInt64/2:
		return o, errTooMany
	}
	return o, err
}

func hrandfieldCommand(tx *Tx, args [][]byte) (Reply, error) {
	o, err := parseHrandfield(args)
	if err != nil {
		return nil, err
	}
	h, ok, err := get[*hash](tx, args[1])
	switch {
	case err != nil:
		return nil, err
	case !ok && o.counted:
		return EmptyArray, nil
	case !ok:
		return Nil, nil
	}
	fields, n := h.liveByRank(tx, o.counted)
	if !o.counted {
		return Bulk(fields(tx.Rand().IntN(n)).name), nil
	}
	ranks := tx.randomIndexes(n, o.count)
	var b Builder
	if o.withValues {
		b.Pairs(len(ranks))
	} else {
		b.Array(len(ranks))
	}
	for _, rank := range ranks {
		f := fields(rank)
		b.Bulk(f.name)
		if o.withValues {
			b.Bulk(f.value)
		}
	}
	return b.Reply(), nil
}

func hscanCommand(tx *Tx, args [][]byte) (Reply, error) {
	// Check only the cursor here, because Redis looks up the key before it parses the options.
	if _, err := parseScan(args[1:3]); err != nil {
		return nil, err
	}
	h, ok, err := get[*hash](tx, args[1])
	if err != nil {
		return nil, err
	}
	if !ok {
		return scanReply(0, 0, nil), nil
	}
	o, err := parseScanWith(args[1:], "NOVALUES")
	if err != nil {
		return nil, err
	}
	var found Builder
	count := 0
	visited := min(o.count, h.len())
	tx.visits(visited)
	if h.isSmall() { // HSCAN returns a small hash whole, whatever COUNT says
		tx.supplement(elementWork * (h.len() - visited))
	}
	next := h.scan(o.cursor, o.count, func(f hashField) {
		if tx.passed(f.deadline) || o.pattern != nil && !tx.match(o.pattern, f.name) {
			return
		}
		count++
		found.Bulk(f.name)
		if !o.noValues {
			count++
			found.Bulk(f.value)
		}
		tx.checkReply(&found)
	})
	return scanReply(next, count, found.Reply()), nil
}
