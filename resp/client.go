package resp

import (
	"cmp"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// profile is the part of a connection's state that other goroutines may read, for CLIENT LIST, CLIENT KILL and INFO.
// Only the connection's own goroutine changes it, so that goroutine may read info without the lock.
type profile struct {
	sock       *socket
	lastActive atomic.Int64            // when input last arrived, in Unix milliseconds
	lastRow    atomic.Pointer[row]     // table row of the latest command; nil before the first
	blocked    atomic.Pointer[blocked] // nil unless the client waits in a command such as BLPOP

	proof        atomic.Pointer[proof]     // nil unless the client is logged in
	certificates atomic.Pointer[presented] // nil unless the client has shown a verified certificate

	mu   sync.Mutex
	info clientInfo
}

func (p *profile) update(change func(*clientInfo)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.info)
}

// reset returns the profile to the state of a new connection, but keeps the user and the client library's name and
// version.
func (p *profile) reset() {
	p.update(func(info *clientInfo) {
		*info = clientInfo{version: 2, queued: -1, user: info.user, libName: info.libName, libVersion: info.libVersion}
	})
}

// clientInfo has what a client has said about itself, and a copy of its connection's state.
type clientInfo struct {
	name, libName, libVersion string
	user                      string
	db                        uint8
	version                   int
	noEvict, noTouch          bool
	readOnly, monitoring      bool
	agent                     bool                // the client is an agent
	distance                  time.Duration       // round-trip time to this node that the agent has reported: see agentPing
	refused                   int                 // clients that the agent has lately refused: see agentPing
	trouble                   status.Trouble      // why the agent is not ready: see agentPing
	checked                   time.Time           // when the agent has reported refused and trouble
	agentWorks                bool                // see agentLink.works
	process                   *agentproto.Process // what the agent has said about itself; nil if nothing
	store                     Store
	tracking                  *trackingOptions
	queued                    int    // number of commands queued since MULTI; -1 outside a transaction
	watched                   int    // number of keys under WATCH
	listening                 [3]int // number of subscriptions, indexed by subscriptionKind
	buffered, free            int    // bytes of the input buffer that hold unparsed input, and the remaining bytes
	outCap                    int    // capacity of the output buffer, in bytes
}

// updateInfo copies the connection's current state into its profile, where other goroutines can read it.
func (c *conn) updateInfo() {
	c.profile.update(func(info *clientInfo) {
		info.db = c.db
		info.version = c.out.version
		info.readOnly = c.readOnly
		info.monitoring = c.subs.monitoring
		info.queued = -1
		if c.multi != nil {
			info.queued = len(c.multi.rows)
		}
		info.watched = len(c.watch.keys)
		info.tracking = c.subs.trackingOptions()
		info.agent, info.agentWorks = c.agent.opened, c.agent.works
		info.store = c.login.store
		if c.subs.sub != nil {
			for kind, names := range c.subs.sub.names[:toChanges] {
				info.listening[kind] = len(names)
			}
		}
		info.buffered = c.in.buffered()
		info.free = len(c.in.buf) - info.buffered
		info.outCap = cap(c.out.buf)
	})
}

// describe returns the connection's line in CLIENT LIST.
func (p *profile) describe(now time.Time) string {
	return clientLine{
		clientInfo: p.currentInfo(), id: p.sock.id, addr: p.sock.address(), laddr: p.sock.localAddress(), fd: p.sock.fd, command: p.lastName(),
		age: int64(now.Sub(p.sock.since).Seconds()), idle: max(0, now.UnixMilli()-p.lastActive.Load()) / 1000,
		blocked: p.blocked.Load() != nil, unix: isUnix(p.sock.nc), backlog: p.sock.account.Held(),
	}.String()
}

// clientLine is what CLIENT LIST shows of a client.
type clientLine struct {
	clientInfo
	id, age, idle        int64 // age and idle are in seconds
	addr, laddr, command string
	fd                   int
	backlog              int // bytes of replies that the client has not read, and of input that is read but has not run: see readAhead
	blocked, unix        bool
}

// String formats the line with the fields of Redis 7.4. Fields that have no meaning in Holdfast are 0.
func (l clientLine) String() string {
	redirect := int64(-1)
	if l.tracking != nil {
		redirect = l.tracking.redirect
	}
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=%d name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=%d "+
		"multi=%d watch=%d qbuf=%d qbuf-free=%d argv-mem=0 multi-mem=0 rbs=%d rbp=%d obl=0 oll=0 omem=%d tot-mem=%d events=r "+
		"cmd=%s user=%s redir=%d resp=%d lib-name=%s lib-ver=%s",
		l.id, l.addr, l.laddr, l.fd, l.name, l.age, l.idle, l.flags(), l.db,
		l.listening[toChannel], l.listening[toPattern], l.listening[toShard],
		l.queued, l.watched, l.buffered, l.free, l.outCap, l.outCap, l.backlog, l.buffered+l.free+l.outCap+l.backlog,
		l.command, l.user, redirect, l.version, l.libName, l.libVersion)
}

func (l clientLine) flags() string {
	flags := ""
	add := func(flag string, set bool) {
		if set {
			flags += flag
		}
	}
	add("O", l.monitoring)
	add("P", l.kind() == "pubsub")
	add("x", l.queued >= 0)
	add("b", l.blocked)
	if l.tracking != nil {
		flags += "t"
		add("R", l.tracking.brokenRedirect())
		add("B", l.tracking.bcast)
	}
	add("U", l.unix)
	add("r", l.readOnly)
	add("e", l.noEvict)
	add("T", l.noTouch)
	return cmp.Or(flags, "N")
}

// kind returns the type of the client as CLIENT LIST names it. The types "master" and
// "replica" do not occur: the nodes of the cluster do not use these connections.
func (i clientInfo) kind() string {
	if i.listening != [3]int{} {
		return "pubsub"
	}
	return "normal"
}

// currentInfo returns a copy of the client's info. It is safe to call from any goroutine.
func (p *profile) currentInfo() clientInfo {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.info
}

// parseClientType returns a client type in lower case, and "replica" for "slave".
func parseClientType(arg []byte) (string, error) {
	switch kind := strings.ToLower(string(arg)); kind {
	case "normal", "master", "replica", "pubsub":
		return kind, nil
	case "slave":
		return "replica", nil
	}
	return "", fsm.NewError("ERR", fmt.Sprintf("Unknown client type '%s'", arg))
}

// maxClientName limits the name of a client or its library, in bytes, because the slow log and the ACL log keep copies.
const maxClientName = 1024

var errLongName = fsm.NewError("ERR", fmt.Sprintf("client and library names are limited to %d bytes", maxClientName))

// checkClientName returns errLongName if a name is too long, and the given error if the name has characters that would
// break CLIENT LIST.
func checkClientName(name []byte, invalid error) error {
	if len(name) > maxClientName {
		return errLongName
	}
	for _, b := range name {
		if b < '!' || b > '~' {
			return invalid
		}
	}
	return nil
}

func (c *conn) setName(name []byte) {
	c.profile.update(func(info *clientInfo) {
		info.name = string(name)
		// Remember the client's Store, through which an agent reports its named clients to its node under this client's
		// ACL user: see namedClients.
		info.store = c.login.store
	})
	c.server.nameChanged()
}

// lastName returns the name of the last command, for CLIENT LIST.
func (p *profile) lastName() string {
	if row := p.lastRow.Load(); row != nil {
		return row.full
	}
	return "NULL"
}
