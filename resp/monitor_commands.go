package resp

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/fsm"
)

var monitorCommands = []localCommand{
	{Command: fsm.Command{Name: "MONITOR", Arity: 1, Flags: adminFlags | fsm.Loading | fsm.Stale, Group: "server", Since: "1.0.0",
		Summary: "Streams the commands that this node's clients run.", Cost: "O(N) added to every command, for N monitors"},
		run: monitorCommand, retry: atAgent},
}

// monitors has the connections that have sent MONITOR. Each has a queue like a subscriber,
// with the same limits.
type monitors struct {
	any     atomic.Bool // at least one monitor is connected; every command checks this before it takes mu
	mu      sync.Mutex
	members map[*subscriber]struct{}
}

var errMonitor = fsm.NewError("ERR", "Replica can't interact with the keyspace") // Redis treats monitors as replicas

// monitorCommand handles MONITOR. Its reply goes through the subscriber's queue, so that it comes before the first
// command that is shown. As in Redis, a second MONITOR has no reply.
func monitorCommand(c *conn, _ [][]byte) (fsm.Reply, error) {
	if c.subs.monitoring {
		return nil, nil
	}
	c.subscriber()
	if err := c.out.flush(); err != nil {
		return nil, nil // earlier replies could not be written, so the connection is closing and needs no reply
	}
	c.subs.startMonitoring()
	c.updateInfo()
	if c.login.isLockedOut() { // Server.CloseRefused may have run since the check of the permissions
		c.abort()
	}
	return nil, nil
}

// add registers a monitor, and queues the reply to its MONITOR command.
func (m *monitors) add(s *subscriber) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.members == nil {
		m.members = map[*subscriber]struct{}{}
	}
	m.members[s] = struct{}{}
	m.any.Store(true)
	s.push(fsm.OK) // queue +OK only after registering the monitor, so that it sees every command sent after this reply
}

func (m *monitors) remove(s *subscriber) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.members, s)
	m.any.Store(len(m.members) > 0)
}

// showScript shows a script to the monitors before it runs, because the commands that it calls are shown while it runs.
// It reports whether there are monitors: see fsm.Call.Monitored.
func (c *conn) showScript(row *row, args [][]byte) bool {
	s := c.server
	if row.Flags&fsm.SkipMonitor == 0 || !s.activity.monitors.any.Load() {
		return false
	}
	c.runBatch() // run the earlier commands first, so that monitors see them before the script
	s.activity.monitors.feed(c.address(), c.db, s.table.redacted(row, args))
	return true
}

// feed sends a command line to all monitors.
func (m *monitors) feed(client string, db uint8, args [][]byte) {
	now := time.Now()
	var line strings.Builder
	fmt.Fprintf(&line, "%d.%06d [%d %s]", now.Unix(), now.Nanosecond()/1000, db, client)
	for _, arg := range args {
		line.WriteByte(' ')
		writeQuoted(&line, arg)
	}
	shown := fsm.Status(line.String())
	m.mu.Lock()
	defer m.mu.Unlock()
	for s := range m.members {
		s.push(shown)
	}
}

// writeQuoted writes a string in quotes on one line, with the escapes of redis-cli.
func writeQuoted(to *strings.Builder, s []byte) {
	to.WriteByte('"')
	for _, b := range s {
		switch b {
		case '\\', '"':
			to.WriteByte('\\')
			to.WriteByte(b)
		case '\n', '\r', '\t', '\a', '\b':
			to.WriteString(strings.Trim(strconv.QuoteRune(rune(b)), "'"))
		default:
			if b >= ' ' && b <= '~' {
				to.WriteByte(b)
			} else {
				fmt.Fprintf(to, "\\x%02x", b)
			}
		}
	}
	to.WriteByte('"')
}
