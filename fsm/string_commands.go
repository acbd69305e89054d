package fsm

import (
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
)

var stringCommands = []Command{
	{Name: "APPEND", Arity: 3, Flags: Write | DenyOOM | Fast | LongValue, Keys: firstKey, KeyFlags: "RW insert", Group: "string", Since: "2.0.0",
		Summary: "Appends to the string at a key, creating the key if needed.", Syntax: "key value", Cost: "O(1)", Run: appendCommand},
	{Name: "DECR", Arity: 2, Flags: Write | DenyOOM | Fast, Keys: firstKey, KeyFlags: "RW access update", Group: "string", Since: "1.0.0",
		Summary: "Subtracts 1 from a counter and returns the result. A missing key counts as 0.", Syntax: "key", Cost: "O(1)", Run: decrCommand},
	{Name: "DECRBY", Arity: 3, Flags: Write | DenyOOM | Fast, Keys: firstKey, KeyFlags: "RW access update", Group: "string", Since: "1.0.0",
		Summary: "Subtracts an integer from a counter and returns the result. A missing key counts as 0.", Syntax: "key decrement", Cost: "O(1)", Run: decrbyCommand},
	{Name: "DELEX", Arity: -2, Flags: Write | Fast, Keys: firstKey, KeyFlags: "RW delete variable_flags", Group: "string", Since: "8.4.0", Version: Version2,
		Summary: "Deletes a key if its string value meets a condition.",
		Syntax:  "key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest]", Cost: "O(1), or O(N) to compare the digest of N bytes", Run: delexCommand},
	{Name: "DELIFEQ", Arity: 3, Flags: Write | Fast, Keys: firstKey, KeyFlags: "RW access delete", Group: "string", Since: "9.0.0", Version: Version9,
		Summary: "Deletes a key that holds exactly the given string.", Syntax: "key value", Cost: "O(1)", Run: delifeqCommand},
	{Name: "DIGEST", Arity: 2, Flags: ReadOnly | Fast, Keys: firstKey, KeyFlags: "RO access", Group: "string", Since: "8.4.0", Version: Version2,
		Summary: "Hashes a string with XXH3, for the conditions IFDEQ and IFDNE.", Syntax: "key", Cost: "O(N) for N bytes", Run: digestCommand},
	{Name: "GET", use: readsKey, Arity: 2, Flags: ReadOnly | Fast | LongReply, Keys: firstKey, Group: "string", Since: "1.0.0",
		Summary: "Reads a string, or returns nil if the key is missing.", Syntax: "key", Cost: "O(1)", Run: getCommand},
	{Name: "GETDEL", Arity: 2, Flags: Write | Fast | LongReply, Keys: firstKey, KeyFlags: "RW access delete", Group: "string", Since: "6.2.0",
		Summary: "Behaves as GET, and then deletes the key.", Syntax: "key", Cost: "O(1)", Run: getdelCommand},
	{Name: "GETEX", Arity: -2, Flags: Write | Fast | LongReply, Keys: firstKey, KeyFlags: "RW access update", use: readsKey, Group: "string", Since: "6.2.0",
		Summary: "Returns the string at a key and sets its expiry.",
		Syntax:  "key [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST]", Cost: "O(1)", Run: getexCommand, Touch: getexTouch},
	{Name: "GETRANGE", Arity: 4, Flags: ReadOnly | Partial | ChecksReply, Keys: firstKey, Group: "string", Since: "2.4.0",
		Summary: "Reads a string's bytes between two inclusive offsets; negative ones count from the end.",
		Syntax:  "key start end", Cost: "O(N) for a range of N bytes", Run: getrangeCommand},
	{Name: "GETSET", Arity: 3, Flags: Write | DenyOOM | Fast | LongReply, Keys: firstKey, KeyFlags: "RW access update", use: readsKey | changesKey, Group: "string", Since: "1.0.0",
		Summary: "Behaves as SET with the option GET.", Syntax: "key value", Cost: "O(1)", Run: getsetCommand},
	{Name: "INCR", Arity: 2, Flags: Write | DenyOOM | Fast, Keys: firstKey, KeyFlags: "RW access update", Group: "string", Since: "1.0.0",
		Summary: "Adds 1 to a counter and returns the result. A missing key counts as 0.", Syntax: "key", Cost: "O(1)", Run: incrCommand},
	{Name: "INCRBY", Arity: 3, Flags: Write | DenyOOM | Fast, Keys: firstKey, KeyFlags: "RW access update", Group: "string", Since: "1.0.0",
		Summary: "Adds an integer to a counter and returns the result. A missing key counts as 0.", Syntax: "key increment", Cost: "O(1)", Run: incrbyCommand},
	{Name: "INCRBYFLOAT", Arity: 3, Flags: Write | DenyOOM | Fast, Keys: firstKey, KeyFlags: "RW access update", Group: "string", Since: "2.6.0",
		Summary: "Adds a floating-point number to a counter and returns the result. A missing key counts as 0.",
		Syntax:  "key increment", Cost: "O(1)", Run: incrbyfloatCommand},
	{Name: "LCS", Arity: -3, Flags: ReadOnly, Keys: twoKeys, Group: "string", Since: "7.0.0",
		Summary: "Finds the longest common subsequence of two strings.",
		Syntax:  "key1 key2 [LEN] [IDX] [MINMATCHLEN min-match-len] [WITHMATCHLEN]", Cost: "O(N*M) for strings of N and M bytes", Run: lcsCommand},
	{Name: "MGET", use: readsKey, Arity: -2, Flags: ReadOnly | Fast | LongReply, Keys: allKeys, Group: "string", Since: "1.0.0",
		Summary: "Returns the strings at several keys.", Syntax: "key [key ...]", Cost: "O(N) for N keys", Run: mgetCommand},
	{Name: "MSET", Arity: -3, Flags: Write | DenyOOM | Partial, Keys: keyPairs, KeyFlags: "OW update", Group: "string", Since: "1.0.1",
		Summary: "Sets several keys at once.", Syntax: "key value [key value ...]", Cost: "O(N) for N keys", Run: msetCommand},
	{Name: "MSETEX", Arity: -4, Flags: Write | DenyOOM | Partial, Keys: KeySpec{NumKeys: 1, Step: 2}, KeyFlags: "OW update", Group: "string", Since: "8.4.0", Version: Version2,
		Summary: "Sets several keys that expire at the same time.",
		Syntax:  "numkeys key value [key value ...] [NX | XX] [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL]", Cost: "O(N) for N keys", Run: msetexCommand},
	{Name: "MSETNX", Arity: -3, Flags: Write | DenyOOM | Partial, Keys: keyPairs, KeyFlags: "OW insert", Group: "string", Since: "1.0.1",
		Summary: "Sets several keys at once, if none of them exists.", Syntax: "key value [key value ...]", Cost: "O(N) for N keys", Run: msetnxCommand},
	{Name: "PSETEX", Arity: 4, Flags: Write | DenyOOM | Partial, Keys: firstKey, KeyFlags: "OW update", Group: "string", Since: "2.6.0",
		Summary: "Sets a key that expires after a number of milliseconds.", Syntax: "key milliseconds value", Cost: "O(1)", Run: psetexCommand, Touch: psetexTouch},
	{Name: "SET", returnsValue: setReturnsValue, Arity: -3, Flags: Write | DenyOOM | Partial | LongReply, Keys: firstKey, KeyFlags: "RW access update variable_flags", Group: "string", Since: "1.0.0",
		Summary: "Sets a key to a string, and replaces any earlier value.",
		Syntax:  "key value [NX | XX | IFEQ value | IFNE value | IFDEQ digest | IFDNE digest] [GET] [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL]", Cost: "O(1)", Run: setInAnyVersion, Touch: setTouch, OptionsVersion: conditionVersion},
	{Name: "SETEX", Arity: 4, Flags: Write | DenyOOM | Partial, Keys: firstKey, KeyFlags: "OW update", Group: "string", Since: "2.0.0",
		Summary: "Sets a key that expires after a number of seconds.", Syntax: "key seconds value", Cost: "O(1)", Run: setexCommand, Touch: setexTouch},
	{Name: "SETNX", Arity: 3, Flags: Write | DenyOOM | Fast, Keys: firstKey, KeyFlags: "OW insert", Group: "string", Since: "1.0.0",
		Summary: "Stores a string unless the key is taken, and returns 1 if it did.", Syntax: "key value", Cost: "O(1)", Run: setnxCommand},
	{Name: "SETRANGE", Arity: 4, Flags: Write | DenyOOM | Partial | LongValue, Keys: firstKey, KeyFlags: "RW update", Group: "string", Since: "2.2.0",
		Summary: "Overwrites a range of the string at a key.", Syntax: "key offset value", Cost: "O(N) for a range of N bytes", Run: setrangeCommand},
	{Name: "STRLEN", Arity: 2, Flags: ReadOnly | Fast, Keys: firstKey, KeyFlags: "RO", Group: "string", Since: "2.2.0",
		Summary: "Counts a string's bytes; a missing key has 0.", Syntax: "key", Cost: "O(1)", Run: strlenCommand},
	{Name: "SUBSTR", Arity: 4, Flags: ReadOnly | Partial | ChecksReply, Keys: firstKey, Group: "string", Since: "1.0.0",
		Summary: "Behaves as GETRANGE, which supersedes it.", Syntax: "key start end", Cost: "O(N) for a range of N bytes", Run: getrangeCommand},
}

// getReply returns the reply to GET: the string at a key, or Nil if the key does not exist.
func getReply(tx *Tx, key []byte) (Reply, error) {
	b, ok, err := getString(tx, key)
	if err != nil || !ok {
		return Nil, err
	}
	if tx.leavesOut(len(b)) {
		return tx.leftOut(), nil // the log entry's replies have used up their memory budget, so the value is not copied
	}
	tx.copies(len(b))
	return tx.replyMemory.bulk(b), nil
}

func getCommand(tx *Tx, args [][]byte) (Reply, error) { return getReply(tx, args[1]) }

// setOptions are the options of SET and GETEX.
type setOptions struct {
	nx, xx, get, keepTTL, persist bool

	expiry, value []byte // the option EX, PX, EXAT or PXAT, and its argument; both nil without such an option

	condition condition
}

// parseExpiry records args[i] and its argument if args[i] is EX, PX, EXAT or PXAT, and reports whether it did. It
// refuses a second, different expiry option. The same option may be repeated, and then its last argument counts.
func (o *setOptions) parseExpiry(args [][]byte, i int) bool {
	option := args[i]
	if i+1 == len(args) || o.expiry != nil && !is(option, string(o.expiry)) {
		return false
	}
	if is(option, "EX") || is(option, "PX") || is(option, "EXAT") || is(option, "PXAT") {
		o.expiry, o.value = option, args[i+1]
		return true
	}
	return false
}

// deadline returns the deadline of the options, or 0 if they have none. name is the command's
// name, for the error.
func (o *setOptions) deadline(now Millis, name string) (Millis, error) {
	switch {
	case o.expiry == nil:
		return 0, nil
	case is(o.expiry, "EX"):
		return positiveDeadlineArg(o.value, 1000, now, name)
	case is(o.expiry, "PX"):
		return positiveDeadlineArg(o.value, 1, now, name)
	case is(o.expiry, "EXAT"):
		return positiveDeadlineArg(o.value, 1000, 0, name)
	}
	return positiveDeadlineArg(o.value, 1, 0, name)
}

// parseSet parses the options of SET or MSETEX, which begin at args[at].
func parseSet(args [][]byte, at int) (o setOptions, err error) {
	for i := at; i < len(args); i++ {
		switch {
		case is(args[i], "NX") && !o.xx && o.condition.option == "":
			o.nx = true
		case is(args[i], "XX") && !o.nx && o.condition.option == "":
			o.xx = true
		case is(args[i], "GET"):
			o.get = true
		case is(args[i], "KEEPTTL") && o.expiry == nil:
			o.keepTTL = true
		case !o.keepTTL && o.parseExpiry(args, i), !o.nx && !o.xx && o.condition.parse(args, i):
			i++
		default:
			return o, ErrSyntax
		}
	}
	return o, nil
}

func setReturnsValue(args [][]byte) bool {
	if !slices.ContainsFunc(args[3:], func(arg []byte) bool { return is(arg, "GET") }) {
		return false // fast path without parsing: nearly every SET lacks the option GET
	}
	o, err := parseSet(args, 3)
	return err == nil && o.get
}

func setCommand(tx *Tx, args [][]byte) (Reply, error) {
	o, err := parseSet(args, 3)
	if err != nil {
		return nil, err
	}
	deadline, err := o.deadline(tx.Now(), "set")
	if err != nil {
		return nil, err
	}
	reply := OK
	if o.get {
		reply, err = getReply(tx, args[1])
		if err != nil {
			return nil, err
		}
	}
	holds, err := o.condition.holds(tx, args[1])
	if err != nil {
		return nil, err
	}
	var old slot
	if o.nx || o.xx || o.keepTTL {
		old = tx.lookup(args[1])
	}
	if !holds || o.nx && !old.missing() || o.xx && old.missing() {
		if o.get {
			return reply, nil
		}
		return Nil, nil
	}
	switch {
	case o.keepTTL && !old.missing():
		deadline = old.deadline
	case o.expiry != nil:
		deadline = tx.extend(args[1], deadline)
	}
	tx.putString(args[1], args[2], deadline, o.expiry != nil)
	return reply, nil
}

// putString sets a key to the string s, and emits the keyspace event "set". hasExpiry means that the command has
// specified a deadline, which also emits "expire".
func (tx *Tx) putString(key, s []byte, deadline Millis, hasExpiry bool) {
	tx.setString(key, s, deadline)
	tx.changed(stringEvent, "set", key)
	if hasExpiry {
		tx.changed(genericEvent, "expire", key)
	}
}

func setexCommand(tx *Tx, args [][]byte) (Reply, error)  { return setExpiring(tx, args, 1000) }
func psetexCommand(tx *Tx, args [][]byte) (Reply, error) { return setExpiring(tx, args, 1) }

func setExpiring(tx *Tx, args [][]byte, unit Millis) (Reply, error) {
	deadline, err := tx.setexArg(args, unit)
	if err != nil {
		return nil, err
	}
	tx.putString(args[1], args[3], tx.extend(args[1], deadline), true)
	return OK, nil
}

// setexArg reads the deadline in a command line of SETEX or PSETEX.
func (tx *Tx) setexArg(args [][]byte, unit Millis) (Millis, error) {
	return positiveDeadlineArg(args[2], unit, tx.Now(), strings.ToLower(string(args[0])))
}

func setnxCommand(tx *Tx, args [][]byte) (Reply, error) {
	if tx.exists(args[1]) {
		return Int(0), nil
	}
	tx.putString(args[1], args[2], 0, false)
	return Int(1), nil
}

func getsetCommand(tx *Tx, args [][]byte) (Reply, error) {
	reply, err := getReply(tx, args[1])
	if err != nil {
		return nil, err
	}
	tx.putString(args[1], args[2], 0, false)
	return reply, nil
}

func getdelCommand(tx *Tx, args [][]byte) (Reply, error) {
	reply, err := getReply(tx, args[1])
	tx.m.callOnChange(tx.db, args[1])
	if err == nil {
		tx.delAndNotify(args[1])
	}
	return reply, err
}

func parseGetex(args [][]byte) (o setOptions, err error) {
	for i := 2; i < len(args); i++ {
		switch {
		case is(args[i], "PERSIST") && o.expiry == nil:
			o.persist = true
		case !o.persist && o.parseExpiry(args, i):
			i++
		default:
			return o, ErrSyntax
		}
	}
	return o, nil
}

func getexCommand(tx *Tx, args [][]byte) (Reply, error) {
	o, err := parseGetex(args)
	if err != nil {
		return nil, err
	}
	reply, err := getReply(tx, args[1])
	s := tx.lookup(args[1])
	if err != nil || s.missing() {
		return reply, err
	}
	deadline, err := o.deadline(tx.Now(), "getex") // as in Redis, an invalid expiry is reported only if the key exists
	switch {
	case err != nil:
		return nil, err
	case o.expiry != nil:
		tx.expireAndNotify(args[1], tx.extend(args[1], deadline))
	case o.persist && s.deadline != 0:
		tx.expire(args[1], 0)
		tx.changed(genericEvent, "persist", args[1])
	}
	return reply, nil
}

func mgetCommand(tx *Tx, args [][]byte) (Reply, error) {
	var b Builder
	b.Array(len(args) - 1)
	for _, key := range args[1:] {
		if s, ok, err := getString(tx, key); ok && err == nil {
			tx.copies(len(s))
			b.Bulk(s)
		} else {
			b.Nil()
		}
	}
	return b.Reply(), nil
}

func msetCommand(tx *Tx, args [][]byte) (Reply, error) {
	if len(args)%2 == 0 {
		return nil, ErrArity("mset")
	}
	for i := 1; i < len(args); i += 2 {
		tx.putString(args[i], args[i+1], 0, false)
	}
	return OK, nil
}

func msetnxCommand(tx *Tx, args [][]byte) (Reply, error) {
	if len(args)%2 == 0 {
		return nil, ErrArity("msetnx")
	}
	for i := 1; i < len(args); i += 2 {
		if tx.exists(args[i]) {
			return Int(0), nil
		}
	}
	for i := 1; i < len(args); i += 2 {
		tx.putString(args[i], args[i+1], 0, false)
	}
	return Int(1), nil
}

func msetexCommand(tx *Tx, args [][]byte) (Reply, error) {
	n, err := intArg(args[1])
	if err != nil || n < 1 || n > math.MaxInt32 {
		return nil, NewError("ERR", "invalid numkeys value")
	}
	if int(n) > (len(args)-2)/2 {
		return nil, NewError("ERR", "wrong number of key-value pairs")
	}
	pairs := args[2 : 2+2*n]
	o, err := parseSet(args, len(pairs)+2)
	if err != nil || o.get || o.condition.option != "" {
		return nil, ErrSyntax
	}
	deadline, err := o.deadline(tx.Now(), "msetex")
	if err != nil {
		return nil, err
	}
	for i := 0; i < len(pairs); i += 2 {
		if there := tx.exists(pairs[i]); o.nx && there || o.xx && !there {
			return Int(0), nil
		}
	}
	for i := 0; i < len(pairs); i += 2 {
		if o.keepTTL {
			old := tx.lookup(pairs[i])
			deadline = old.deadline
		}
		tx.putString(pairs[i], pairs[i+1], deadline, o.expiry != nil)
	}
	return Int(1), nil
}

func appendCommand(tx *Tx, args [][]byte) (Reply, error) {
	b, _, err := getString(tx, args[1])
	if err != nil {
		return nil, err
	}
	length := len(b) + len(args[2])
	if length > maxStringBytes {
		return nil, ErrTooLong
	}
	tx.appendString(args[1], args[2])
	tx.changed(stringEvent, "append", args[1])
	return Int(int64(length)), nil
}

func strlenCommand(tx *Tx, args [][]byte) (Reply, error) {
	b, ok, err := getString(tx, args[1])
	if err != nil || !ok {
		return Int(0), err
	}
	return Int(int64(len(b))), nil
}

func getrangeCommand(tx *Tx, args [][]byte) (Reply, error) {
	start, err := intArg(args[2])
	if err != nil {
		return nil, err
	}
	end, err := intArg(args[3])
	if err != nil {
		return nil, err
	}
	b, ok, err := getString(tx, args[1])
	if err != nil {
		return nil, err
	}
	if !ok || start < 0 && end < 0 && start > end {
		return BulkString(""), nil
	}
	n := int64(len(b))
	if start < 0 {
		start = max(start+n, 0)
	}
	if end < 0 {
		end = max(end+n, 0)
	}
	end = min(end, n-1)
	if start > end || n == 0 {
		return BulkString(""), nil
	}
	tx.copies(int(end - start))
	return Bulk(b[start : end+1]), nil
}

func setrangeCommand(tx *Tx, args [][]byte) (Reply, error) {
	offset, err := intArg(args[2])
	if err != nil {
		return nil, err
	}
	if offset < 0 {
		return nil, ErrOffset
	}
	b, _, err := getString(tx, args[1])
	if err != nil {
		return nil, err
	}
	if len(args[3]) == 0 {
		return Int(int64(len(b))), nil
	}
	if offset > maxStringBytes || int(offset)+len(args[3]) > maxStringBytes {
		return nil, ErrTooLong
	}
	end := int(offset) + len(args[3])
	b, err = tx.openString(args[1], int(offset), end)
	if err != nil {
		return nil, err
	}
	copy(b[offset:], args[3])
	tx.changed(stringEvent, "setrange", args[1])
	return Int(int64(len(b))), nil
}

func incrCommand(tx *Tx, args [][]byte) (Reply, error) { return addTo(tx, args[1], 1) }
func decrCommand(tx *Tx, args [][]byte) (Reply, error) { return addTo(tx, args[1], -1) }

func incrbyCommand(tx *Tx, args [][]byte) (Reply, error) {
	n, err := intArg(args[2])
	if err != nil {
		return nil, err
	}
	return addTo(tx, args[1], n)
}

func decrbyCommand(tx *Tx, args [][]byte) (Reply, error) {
	n, err := intArg(args[2])
	if err != nil {
		return nil, err
	}
	if n == -n && n != 0 {
		return nil, NewError("ERR", "decrement would overflow")
	}
	return addTo(tx, args[1], -n)
}

// addTo adds n to the integer at a key. The key keeps its deadline.
func addTo(tx *Tx, key []byte, n int64) (Reply, error) {
	b, ok, err := getString(tx, key)
	if err != nil {
		return nil, err
	}
	var old int64
	if ok {
		old, err = intArg(b)
		if err != nil {
			return nil, err
		}
	}
	sum, fits := addInts(old, n)
	if !fits {
		return nil, ErrOverflow
	}
	var text [20]byte
	tx.replaceString(key, strconv.AppendInt(text[:0], sum, 10))
	tx.changed(stringEvent, "incrby", key)
	return Int(sum), nil
}

func incrbyfloatCommand(tx *Tx, args [][]byte) (Reply, error) {
	tx.visits(10) // count the slow long double arithmetic as the work of visiting 10 elements
	b, ok, err := getString(tx, args[1])
	if err != nil {
		return nil, err
	}
	tx.chargeLongDouble(b)
	tx.chargeLongDouble(args[2])
	old := new(big.Float).SetPrec(longDouble)
	if ok {
		old, err = parseFloat(b)
		if err != nil {
			return nil, err
		}
	}
	n, err := parseFloat(args[2])
	if err != nil {
		return nil, err
	}
	if old.IsInf() || n.IsInf() {
		return nil, ErrNaN
	}
	sum := old.Add(old, n)
	if tooBig(sum) {
		return nil, ErrNaN
	}
	text := []byte(formatLongDouble(sum))
	tx.replaceString(args[1], text)
	tx.changed(stringEvent, "incrbyfloat", args[1])
	return Bulk(text), nil
}
