package resp

import (
	"container/list"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"holdfast/fsm"
)

var slowLogCommands = []localCommand{{
	Command: fsm.Command{Name: "SLOWLOG", Arity: -2, Group: "server", Since: "2.2.12",
		Summary: "Inspects this node's slow log.", Cost: "See each subcommand"},
	subs: []localCommand{
		{Command: fsm.Command{Name: "GET", Arity: -2, Flags: inspectFlags, Group: "server", Since: "2.2.12",
			Summary: "Lists the slow commands that this node has logged, newest first.", Syntax: "[count]",
			Cost: "O(N) for N entries returned"}, run: slowLogGet, retry: atAgent},
		{Command: fsm.Command{Name: "LEN", Arity: 2, Flags: inspectFlags, Group: "server", Since: "2.2.12",
			Summary: "Counts the entries in this node's slow log.", Cost: "O(1)"}, run: slowLogLen, retry: atAgent},
		{Command: fsm.Command{Name: "RESET", Arity: 2, Flags: inspectFlags, Group: "server", Since: "2.2.12",
			Summary: "Empties the slow log.", Cost: "O(N) for N entries"}, run: slowLogReset, retry: atAgent},
	},
}}

// slowLog has the slow commands of this node's clients, the newest first. The time of a
// command is the time that its client has waited, including replication.
type slowLog struct {
	mu      sync.Mutex
	entries list.List // the elements are *slowEntry, newest first
	lastID  int64
}

type slowEntry struct {
	id            int64
	at            time.Time
	took          time.Duration
	args          [][]byte // the command line, within the limits slowLogArguments and slowLogBytes
	address, name string
}

// These are Redis's limits for the arguments in an entry of the slow log: their number, and the bytes of each.
const (
	slowLogArguments = 32
	slowLogBytes     = 128
)

// shortened returns a copy of a command line within the limits slowLogArguments and slowLogBytes. It reuses the memory
// of an earlier result, which may be nil.
func shortened(earlier, args [][]byte) [][]byte {
	n := min(len(args), slowLogArguments)
	kept := slices.Grow(earlier[:0], n)[:n]
	for i := range kept {
		kept[i] = appendTruncated(kept[i][:0], args[i], slowLogBytes)
	}
	if len(args) > n {
		kept[n-1] = fmt.Appendf(kept[n-1][:0], "... (%d more arguments)", len(args)-n+1)
	}
	return kept
}

// truncated returns text if it is within the given limit in bytes. Otherwise it cuts the text at the limit, and appends
// the number of omitted bytes. It keeps long texts out of the slow log and the ACL log.
func truncated[T string | []byte](text T, most int) string {
	return string(appendTruncated(nil, text, most))
}

func appendTruncated[T string | []byte](b []byte, text T, most int) []byte {
	if len(text) <= most {
		return append(b, text...)
	}
	b = append(b, text[:most]...)
	b = append(b, "... ("...)
	b = strconv.AppendInt(b, int64(len(text)-most), 10)
	return append(b, " more bytes)"...)
}

// add reuses the memory of the entry that it displaces, because at a saturated node every command is slow.
func (l *slowLog) add(from caller, args [][]byte, took time.Duration, most int64) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if int64(l.entries.Len()) < max(most, 1) {
		l.entries.PushBack(new(slowEntry))
	}
	l.entries.MoveToFront(l.entries.Back())
	e := l.entries.Front().Value.(*slowEntry)
	*e = slowEntry{id: l.lastID, at: now, took: took, args: shortened(e.args, args), address: from.address, name: from.name}
	l.lastID++
	for int64(l.entries.Len()) > most {
		l.entries.Remove(l.entries.Back())
	}
}

func slowLogGet(c *conn, args [][]byte) (fsm.Reply, error) {
	count := int64(10)
	switch {
	case len(args) > 3:
		return nil, fsm.ErrSubcommandSyntax("SLOWLOG", args[1])
	case len(args) == 3:
		n, ok := fsm.ParseInt(args[2])
		if !ok || n < -1 {
			return nil, fsm.NewError("ERR", "count should be greater than or equal to -1")
		}
		count = n
		if n < 0 {
			count = math.MaxInt64
		}
	}
	l := &c.server.activity.slowLog
	l.mu.Lock()
	defer l.mu.Unlock()
	var b fsm.Builder
	left := min(count, int64(l.entries.Len()))
	b.Array(int(left))
	for element := l.entries.Front(); left > 0; left, element = left-1, element.Next() {
		e := element.Value.(*slowEntry)
		b.Array(6)
		b.Int(e.id)
		b.Int(e.at.Unix())
		b.Int(e.took.Microseconds())
		b.Array(len(e.args))
		for _, arg := range e.args {
			b.Bulk(arg)
		}
		b.BulkString(e.address)
		b.BulkString(e.name)
	}
	return b.Reply(), nil
}

func slowLogLen(c *conn, _ [][]byte) (fsm.Reply, error) {
	l := &c.server.activity.slowLog
	l.mu.Lock()
	defer l.mu.Unlock()
	return fsm.Int(int64(l.entries.Len())), nil
}

func slowLogReset(c *conn, _ [][]byte) (fsm.Reply, error) {
	l := &c.server.activity.slowLog
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries.Init()
	return fsm.OK, nil
}
