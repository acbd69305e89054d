package fsm

import (
	"errors"
	"math"
	"slices"
	"strconv"
)

// waiterCommands are the internal commands with which a connection blocks and unblocks its client: see waiters. Their
// first argument is a number that identifies the client within the incarnation of its node or agent.
var waiterCommands = []Command{
	{Name: "AWAIT", Arity: -4, Flags: Write | Internal | LongReply, Group: "generic", Since: "2.0.0",
		Summary: "Runs a command such as BLPOP, or blocks its client until it can be served.", Syntax: "number command [argument ...]", Cost: "O(1)", Run: awaitCommand},
	{Name: "UNAWAIT", Arity: -2, Flags: Write | Internal | LongReply, Group: "generic", Since: "2.0.0",
		Summary: "Unblocks clients.", Syntax: "number [incarnation]", Cost: "O(1)", Run: unawaitCommand},
	{Name: receivedName, Arity: -2, Flags: Write | Internal, Group: "generic", Since: "2.0.0", Version: VersionReceipts,
		Summary: "Frees the answers that blocked clients have received.", Syntax: "number [number ...]", Cost: "O(N) for N clients", Run: receivedCommand},
}

// blockingCommands are BLPOP and its relatives. Their handlers never block: they return a null if there is no element,
// which is the reply in a transaction or script. To block, a connection wraps the command in AWAIT.
var blockingCommands = []Command{
	{Name: "BLMOVE", Arity: 6, Flags: Write | DenyOOM | NoScript | Blocking | Partial | LongReply, Keys: twoKeys, KeyFlags: "RW access delete, RW insert", Group: "list", Since: "6.2.0",
		Summary: "Behaves as LMOVE, but blocks while the source is empty, up to a timeout.",
		Syntax:  "source destination <LEFT | RIGHT> <LEFT | RIGHT> timeout", Cost: "O(1)", Run: waitingFor(lmoveCommand)},
	{Name: "BLMPOP", Arity: -5, Flags: Write | Blocking | Partial | LongReply, Keys: timedKeys, KeyFlags: "RW access delete", Group: "list", Since: "7.0.0",
		Summary: "Behaves as LMPOP, but blocks while all the lists are empty, up to a timeout.", Syntax: "timeout numkeys key [key ...] <LEFT | RIGHT> [COUNT count]",
		Cost: "O(K+N) for K keys and N popped elements", Run: afterTimeout(lmpopCommand, "LEFT", "RIGHT")},
	{Name: "BLPOP", Arity: -3, Flags: Write | NoScript | Blocking | LongReply | Partial, Keys: allButLast, KeyFlags: "RW access delete", Group: "list", Since: "2.0.0",
		Summary: "Pops the head of the first non-empty list, and blocks while there is none, up to a timeout.", Syntax: "key [key ...] timeout", Cost: "O(K) for K keys",
		Run: waitingFor(popFirstList(left))},
	{Name: "BRPOP", Arity: -3, Flags: Write | NoScript | Blocking | LongReply | Partial, Keys: allButLast, KeyFlags: "RW access delete", Group: "list", Since: "2.0.0",
		Summary: "Pops the tail of the first non-empty list, and blocks while there is none, up to a timeout.", Syntax: "key [key ...] timeout", Cost: "O(K) for K keys",
		Run: waitingFor(popFirstList(right))},
	{Name: "BRPOPLPUSH", Arity: 4, Flags: Write | DenyOOM | NoScript | Blocking | Partial | LongReply, Keys: twoKeys, KeyFlags: "RW access delete, RW insert", Group: "list", Since: "2.2.0",
		Summary: "Behaves as RPOPLPUSH, but blocks while the source is empty, up to a timeout.", Syntax: "source destination timeout", Cost: "O(1)",
		Run: waitingFor(rpoplpushCommand)},
	{Name: "BZMPOP", Arity: -5, Flags: Write | Blocking | Partial | LongReply, Keys: timedKeys, KeyFlags: "RW access delete", Group: "sorted-set", Since: "7.0.0",
		Summary: "Behaves as ZMPOP, but blocks while all the sorted sets are empty, up to a timeout.", Syntax: "timeout numkeys key [key ...] <MIN | MAX> [COUNT count]",
		Cost: "O(K+M*log(N)) to pop M of N members, with K keys",
		Run:  afterTimeout(zmpopCommand, "MIN", "MAX")},
	{Name: "BZPOPMAX", Arity: -3, Flags: Write | NoScript | Blocking | Fast | LongReply, Keys: allButLast, KeyFlags: "RW access delete", Group: "sorted-set", Since: "5.0.0",
		Summary: "Pops from the high end of the first non-empty sorted set, and blocks while there is none, up to a timeout.", Syntax: "key [key ...] timeout",
		Cost: "O(K+log(N)) to pop one of N members, with K keys", Run: waitingFor(popFirstZset(true))},
	{Name: "BZPOPMIN", Arity: -3, Flags: Write | NoScript | Blocking | Fast | LongReply, Keys: allButLast, KeyFlags: "RW access delete", Group: "sorted-set", Since: "5.0.0",
		Summary: "Pops from the low end of the first non-empty sorted set, and blocks while there is none, up to a timeout.", Syntax: "key [key ...] timeout",
		Cost: "O(K+log(N)) to pop one of N members, with K keys", Run: waitingFor(popFirstZset(false))},
}

var (
	allButLast = KeySpec{First: 1, Last: -2, Step: 1}
	timedKeys  = KeySpec{NumKeys: 2} // as in BLMPOP timeout numkeys key ...
)

// afterTimeout adapts the handler of LMPOP or ZMPOP for BLMPOP or BZMPOP, whose timeout precedes the keys. ends are the
// valid direction words, such as LEFT. As in Redis, an invalid timeout is reported only if all other arguments are
// valid.
func afterTimeout(run Handler, ends ...string) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		_, wrongTime := WaitingTime(args)
		if wrongTime == nil {
			return run(tx, args[1:])
		}
		_, rest, err := countedKeys(args[2:])
		if err != nil {
			return nil, err
		}
		if len(rest) == 0 || !slices.ContainsFunc(ends, func(end string) bool { return is(rest[0], end) }) {
			return nil, ErrSyntax
		}
		if _, err := popCount(rest[1:]); err != nil {
			return nil, err
		}
		return nil, wrongTime
	}
}

// waitingFor wraps a handler so that it first validates the command's timeout. As in Redis, an invalid LEFT or RIGHT of
// BLMOVE is reported before an invalid timeout.
func waitingFor(run Handler) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		if _, err := WaitingTime(args); err != nil {
			if is(args[0], "BLMOVE") {
				for _, arg := range args[3:5] {
					if _, wrong := sideArg(arg); wrong != nil {
						return nil, wrong
					}
				}
			}
			return nil, err
		}
		return run(tx, args)
	}
}

var (
	errTimeout         = NewError("ERR", "timeout is not a float or out of range")
	errNegativeTimeout = NewError("ERR", "timeout is negative")
)

// Waits reports whether a command line is an AWAIT.
func Waits(args [][]byte) bool { return is(args[0], "AWAIT") && len(args) > 3 }

// TimeLeft returns a blocking command line with its timeout reduced by the time already waited, but to no less than 1
// ms. A line that waits forever is returned unchanged.
func TimeLeft(args [][]byte, waited Millis) [][]byte {
	wait, err := WaitingTime(args)
	if err != nil || wait == 0 || waited == 0 {
		return args
	}
	wait = max(1, wait-waited)
	args = slices.Clone(args)
	if at, inMillis := waitingTimeAt(args); inMillis {
		args[at] = strconv.AppendInt(nil, int64(wait), 10)
	} else {
		args[at] = strconv.AppendFloat(nil, float64(wait)/1000, 'f', 3, 64)
	}
	return args
}

// waitingTimeAt returns the index of a blocking command's timeout argument, and whether its unit is milliseconds rather
// than seconds.
func waitingTimeAt(args [][]byte) (at int, inMillis bool) {
	switch {
	case is(args[0], "BLMPOP"), is(args[0], "BZMPOP"):
		return 1, false
	case is(args[0], "XREAD"), is(args[0], "XREADGROUP"):
		_, _, at = streamWords(args)
		return at, true
	}
	return len(args) - 1, false
}

// WaitingTime parses the timeout of a blocking command line; 0 means forever.
func WaitingTime(args [][]byte) (Millis, error) {
	at, inMillis := waitingTimeAt(args)
	if inMillis {
		return blockTime(args[at])
	}
	seconds, err := strconv.ParseFloat(string(args[at]), 64)
	switch {
	case err != nil && !errors.Is(err, strconv.ErrRange) || math.IsNaN(seconds):
		return 0, errTimeout
	case seconds < 0 || seconds > math.MaxInt64/2000: // a huge timeout overflows to a negative one in Redis
		return 0, errNegativeTimeout
	}
	return Millis(math.Ceil(seconds * 1000)), nil
}

func popFirstList(s side) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		for _, key := range args[1 : len(args)-1] {
			l, ok, err := get[*list](tx, key)
			if err != nil {
				return nil, err
			}
			if ok {
				var b Builder
				b.Array(2)
				b.Bulk(key)
				b.Bulk(l.at(l.index(s)))
				l, _, _ := edit[*list](tx, key)
				tx.dropElements(key, l, s, 1)
				return b.Reply(), nil
			}
		}
		return NilArray, nil
	}
}

func popFirstZset(fromTop bool) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		for _, key := range args[1 : len(args)-1] {
			z, ok, err := get[*zset](tx, key)
			if err != nil {
				return nil, err
			}
			if ok {
				popped := popScored(tx, key, z, 1, fromTop)
				var b Builder
				b.Array(3)
				b.Bulk(key)
				b.BulkString(popped[0].member)
				b.Double(popped[0].score)
				return b.Reply(), nil
			}
		}
		return NilArray, nil
	}
}

func awaitCommand(tx *Tx, args [][]byte) (Reply, error) {
	id, err := tx.parseClientID(args[1])
	if err != nil {
		return nil, err
	}
	call := Call{DB: uint8(tx.db), Args: args[2:]}
	cmd, err := tx.m.lookupCommand(call.Args)
	switch {
	case err != nil:
		return nil, err
	case !cmd.waitsInKeyspace(call.Args):
		return nil, ErrSyntax
	case !cmd.Accepts(len(call.Args)):
		return nil, ErrArity(cmd.FullName())
	}
	w := tx.m.waiters
	if answer := tx.answerAgain(id); answer != nil {
		return answer, nil
	}
	if w.waiting[id] != nil {
		return Waiting, nil
	}
	if !tx.m.has(call.DB) {
		return nil, ErrDBIndex
	}
	if tx.isStale() {
		return nil, ErrStale
	}
	if tx.full && cmd.Flags&DenyOOM != 0 {
		return nil, errOOM
	}
	tx.command = cmd // the wrapped command's flags, not AWAIT's, decide what counts towards the work limits
	reply, err := cmd.Run(tx, call.Args)
	if err != nil || !isNull(reply) {
		return reply, err
	}
	x := newWaiter(id, cmd, call)
	x.holder = tx.holder
	if !w.quota.fits(x.holder, x.bytes(), tx.m.maxReplies()) {
		return nil, ErrTooManyWaiters
	}
	if wait, _ := WaitingTime(call.Args); wait > 0 {
		x.deadline = tx.m.steady(tx.now) + wait
	}
	w.arrivals++
	x.arrival = w.arrivals
	w.add(x)
	w.rollback.add(func() {
		w.remove(x)
		w.arrivals--
	})
	return Waiting, nil
}

// unawaitCommand unblocks one client. It replies with the client's answer if the client was already served, and
// otherwise with OK. Given an incarnation, it instead drops all blocked clients of that incarnation, whose node or
// agent is gone.
func unawaitCommand(tx *Tx, args [][]byte) (Reply, error) {
	id, err := tx.parseClientID(args[1])
	if err != nil {
		return nil, err
	}
	w := tx.m.waiters
	if len(args) > 2 {
		incarnation, err := strconv.ParseUint(string(args[2]), 10, 64)
		if err != nil {
			return nil, ErrNotInteger
		}
		for _, x := range w.drop(incarnation) {
			tx.notifyDropped(x)
		}
		return OK, nil
	}
	if answer := tx.answerAgain(id); answer != nil {
		return answer, nil
	}
	if x := w.waiting[id]; x != nil {
		w.remove(x)
	}
	return OK, nil
}

// answerAgain returns the answer for a client that was served but has missed it, or nil if the client was not served.
func (tx *Tx) answerAgain(id clientID) Reply {
	k := tx.m.waiters.served.get(id)
	if k == nil {
		return nil
	}
	tx.sawElements = true // this reply can get lost in a failover too
	return k.reply
}

const receivedName = "RECEIVED"

// Receipt returns the command with which a node or agent confirms that it has the answers for its blocked clients with
// the given numbers. Like any request, it also carries the sender's low-water mark, which frees the replies with
// FatePopped. It needs the cluster version VersionReceipts.
func Receipt(numbers []uint64) Call {
	args := [][]byte{[]byte(receivedName)}
	if len(numbers) == 0 {
		numbers = []uint64{0} // no client has this number
	}
	for _, number := range numbers {
		args = append(args, strconv.AppendUint(nil, number, 10))
	}
	return Call{Args: args}
}

// IsWaiterUpkeep reports whether a command line is an UNAWAIT for a single client, or a Receipt. Nodes and agents send
// these by themselves, and they use no key and need no permission.
func IsWaiterUpkeep(args [][]byte) bool {
	return is(args[0], "UNAWAIT") && len(args) == 2 || is(args[0], receivedName) && len(args) > 1
}

func receivedCommand(tx *Tx, args [][]byte) (Reply, error) {
	var ids []clientID
	for _, arg := range args[1:] {
		id, err := tx.parseClientID(arg)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	served := tx.m.waiters.served
	for _, id := range ids {
		if k := served.get(id); k != nil {
			served.remove(k)
			tx.m.rollback.add(func() { served.insert(k) })
		}
	}
	return OK, nil
}

// notifyDropped answers Dropped to a client that the current command has removed from the waiters. If the command is
// rolled back, the client keeps waiting, so the answer is withdrawn too.
func (tx *Tx) notifyDropped(x *waiter) {
	m, told := tx.m, len(tx.m.servedNow)
	m.servedNow = append(m.servedNow, ServedWaiter{x.id.incarnation, x.id.number, Dropped})
	m.rollback.add(func() { m.servedNow = m.servedNow[:told] })
}
