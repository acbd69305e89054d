package resp

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"holdfast/fsm"
)

// portKind says whether a listener is an ordinary client port or a pure Sentinel port.
type portKind uint8

const (
	clientPort portKind = iota
	sentinelPort
)

// ServeSentinel is Serve for a port that acts only as a Sentinel. Some clients accept only a sentinel that is nothing
// else, and only a master that is no sentinel, so one port cannot be both to them. Connections to this port share the
// users and limits of the other connections.
func (s *Server) ServeSentinel(l net.Listener) error { return s.serve(l, sentinelPort) }

// masterTimeout is how long a new connection to the Sentinel port waits for a node that has just found its leader to
// learn which nodes accept clients.
const masterTimeout = time.Second

// awaitMaster waits briefly until there is a master to name to a new connection at the Sentinel port. If none appears,
// it returns an error, which closes the connection without a reply. Any reply would keep some client library from
// trying the next sentinel: Predis takes nil as final, and redis-rb takes an error as final.
func (c *conn) awaitMaster() error {
	for begun := time.Now(); !c.sentinelView().hasMaster(); time.Sleep(10 * time.Millisecond) {
		now := c.server.role.Membership()
		if c.server.isCutOff(&now) || time.Since(begun) > masterTimeout || c.ctx.Err() != nil {
			c.server.stats.rejected.Add(1)
			c.server.limitedLog.Info("Sentinel client refused: no master is known that it can reach", "client", c.address())
			return errNoMaster
		}
	}
	return nil
}

// commands returns the command table for the port that the client has connected to.
func (c *conn) commands() *table {
	if c.port == sentinelPort {
		return c.server.sentinelTable
	}
	return c.server.table
}

// forSentinel returns the table of the Sentinel port. It lacks the commands with which Redis administers a Sentinel, such as
// SHUTDOWN, ACL and CLIENT KILL, because here they would act on the server that has the data.
func (t *table) forSentinel() *table {
	rows := map[string]*row{
		"CLIENT": t.rows["CLIENT"].only("GETNAME", "ID", "INFO", "REPLY", "SETINFO", "SETNAME"),
		"INFO":   localRow(localCommand{Command: t.rows["INFO"].Command, run: sentinelInfo}),
		"ROLE":   localRow(localCommand{Command: t.rows["ROLE"].Command, run: sentinelRole}),
	}
	for name := range strings.FieldsSeq("AUTH COMMAND HELLO PING PSUBSCRIBE PUNSUBSCRIBE QUIT SENTINEL SUBSCRIBE UNSUBSCRIBE") {
		rows[name] = t.rows[name]
	}
	return &table{rows: rows, list: byName(rows)}
}

// only returns a copy of a container command, such as CLIENT, that has only the named subcommands.
func (r *row) only(names ...string) *row {
	part := &row{Command: r.Command, full: r.full, subs: maps.Clone(r.subs)}
	maps.DeleteFunc(part.subs, func(name string, _ *row) bool { return !slices.Contains(names, name) })
	part.addHelp()
	return part
}

func sentinelRole(c *conn, _ [][]byte) (fsm.Reply, error) {
	var b fsm.Builder
	b.Array(2)
	b.BulkString("sentinel")
	b.Append(bulkStrings(c.server.masterNames()))
	return b.Reply(), nil
}

var sentinelSections = []section{
	{name: "Server", lines: infoServer},
	{name: "Clients", lines: ofServer(infoClients)},
	{name: "Stats", lines: ofServer(infoStats)},
	{name: "CPU", lines: ofServer(infoCPU)},
	{name: "Sentinel", lines: infoSentinel},
}

func sentinelInfo(c *conn, args [][]byte) (fsm.Reply, error) {
	texts := c.ownSections(askedSections(sentinelSections, args))
	return verbatim(strings.Join(texts, "\r\n")), nil
}

func infoSentinel(c *conn, _ *Status, add adder) {
	view := c.sentinelView()
	var names []string
	if view.hasMaster() {
		names = c.server.masterNames()
	}
	add("sentinel_masters", len(names))
	add("sentinel_tilt", 0)
	add("sentinel_tilt_since_seconds", -1)
	add("sentinel_running_scripts", 0)
	add("sentinel_scripts_queue_length", 0)
	add("sentinel_simulate_failure_flags", 0)
	for i, name := range names {
		add(fmt.Sprint("master", i), fmt.Sprintf("name=%s,status=ok,address=%s,slaves=%d,sentinels=%d",
			name, view.master.address, len(view.replicas), len(view.sentinels)+1))
	}
}
