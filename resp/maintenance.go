package resp

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"holdfast/fsm"
)

// Clients send CLIENT MAINT_NOTIFICATIONS to be notified of planned maintenance. When a node stops, it sends them
//
//	>4 MOVING seq seconds host:port
//
// They connect to that address, wait for the replies that they still expect, and close the old connection. Their
// commands wait meanwhile, and none fails. The command comes from Redis Enterprise. Its messages are not documented, so
// this implementation follows the source of the client libraries.
const (
	// moveTime is how long a stopping node waits at most for clients to move after MOVING.
	moveTime = 5 * time.Second

	// silentTime is how long a stopping node waits for a client that stays idle after MOVING. Such a client may not
	// move at all, because connection pools do not read from idle connections. A client that moves at once needs less
	// time.
	silentTime = time.Second

	// settleTime is how long a stopping node stays after the last client has moved. A pool that finds its connections
	// busy with the move dials the old address again, and those new connections can be sent MOVING only after their
	// handshake.
	settleTime = 250 * time.Millisecond

	// returnSeconds is the field seconds of a MOVING message that has an address. Some clients return to the old
	// address after that time, by when the node should be running again.
	returnSeconds = 30

	// reconnectSeconds is the field seconds of a MOVING message without an address. Clients reconnect to the address
	// that they know after half of this time, and that half must be less than moveTime.
	reconnectSeconds = 6
)

// maintenance is a connection's state of CLIENT MAINT_NOTIFICATIONS. state is moveOff, moveWanted, moveSent or
// moveSentNoAddress.
type maintenance struct {
	state    atomic.Int32
	endpoint string // MOVING-ENDPOINT-TYPE: the kind of address that the client wants in MOVING
}

const (
	moveOff           int32 = iota // the client has not asked for MOVING, or cannot be sent one
	moveWanted                     // the client wants MOVING when the node stops
	moveSent                       // the client has been sent MOVING
	moveSentNoAddress              // the client has been sent MOVING without an address, and is silent until it reconnects
)

var (
	errOnlyRESP3 = fsm.NewError("ERR", "CLIENT MAINT_NOTIFICATIONS needs RESP3: send HELLO 3 first")
	endpoints    = []string{"internal-ip", "internal-fqdn", "external-ip", "external-fqdn", "none"}
)

func clientMaintNotifications(c *conn, args [][]byte) (fsm.Reply, error) {
	if !c.server.store.Status().KnowsMoves {
		return nil, fsm.ErrUnknownSubcommand("CLIENT", args[1])
	}
	state, endpoint, err := parseMaintNotifications(args[2:])
	switch {
	case err != nil:
		return nil, err
	case state == moveWanted && c.out.version != 3:
		return nil, errOnlyRESP3
	}
	c.maintenance.endpoint = endpoint
	c.maintenance.state.Store(state)
	return fsm.OK, nil
}

func parseMaintNotifications(args [][]byte) (state int32, endpoint string, err error) {
	switch strings.ToLower(string(args[0])) {
	case "on":
		state = moveWanted
	case "off":
	default:
		return 0, "", fsm.ErrSyntax
	}
	if len(args) == 1 {
		return state, "", nil
	}
	if len(args) == 3 && strings.EqualFold(string(args[1]), "moving-endpoint-type") {
		for _, endpoint := range endpoints {
			if strings.EqualFold(string(args[2]), endpoint) {
				return state, endpoint, nil
			}
		}
	}
	return 0, "", fsm.ErrSyntax
}

// awaitMoves has MOVING sent to the clients that want it, and waits until they have moved, for moveTime at most.
func (s *Server) awaitMoves(ctx context.Context) {
	begun := time.Now()
	s.moving.Store(begun.Unix()) // the time serves as MOVING's sequence number, because redis-py ignores a number that it has seen before
	ctx, cancel := context.WithTimeout(ctx, moveTime)
	defer cancel()
	var lastMoving time.Time
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		moving := false
		for _, c := range s.clients.all() {
			state := c.maintenance.state.Load()
			moving = moving || state == moveSentNoAddress || state != moveOff && c.profile.mayMove(begun)
			if state == moveWanted {
				c.wake() // only the connection's own goroutine may write MOVING to the client: see notifyMove
			}
		}
		if moving {
			lastMoving = time.Now()
		} else if time.Since(lastMoving) > settleTime {
			return
		}
	}
}

// mayMove reports whether the client may still be about to move to another node. begun is when the node began to send
// MOVING.
func (p *profile) mayMove(begun time.Time) bool {
	active := time.UnixMilli(p.lastActive.Load())
	return p.blocked.Load() == nil && (time.Since(begun) < silentTime || time.Since(active) < silentTime)
}

// notifyMove sends MOVING if this node is stopping and the client wants it. It holds the message back during MULTI or
// WATCH, whose commands must stay on one connection.
func (c *conn) notifyMove() {
	if c.server.moving.Load() == 0 || c.maintenance.state.Load() != moveWanted || c.multi != nil || c.watch.id != 0 {
		return
	}
	message, next := c.moveMessage()
	c.maintenance.state.Store(next)
	if message != nil {
		c.out.push(message)
	}
}

// dialedPort returns the port under which the client knows this node.
func (c *conn) dialedPort() (port string) {
	s := c.server
	announced := places{{s.placement.self, s.cfg.Announce}}
	for _, self := range announced.at(s.role.Membership().Members, c.dataAddress) {
		_, port = self.split()
	}
	return port
}

// moveMessage returns the maintenance notification for the client, or nil if it gets none, and the next value of
// maintenance.state.
func (c *conn) moveMessage() (message fsm.Reply, next int32) {
	s := c.server
	to := s.role.openPlaces(c.socket).without(s.placement.self).find(c.clientHost())
	host, port := to.split()
	var b fsm.Builder
	switch {
	case c.subs.sub != nil || c.out.version != 3: // client libraries do not move their subscriptions, and MOVING needs RESP3
		return nil, moveOff
	case c.maintenance.endpoint == "none":
		// Omit the address only on request, because node-redis exits if MOVING lacks an address unexpectedly.
		b.Push(4)
		b.BulkString("MOVING")
		b.Int(s.moving.Load())
		b.Int(reconnectSeconds)
		b.Nil()
		return b.Reply(), moveSentNoAddress
	case s.cfg.Announce == "" || to.id == "" || strings.Contains(host, ":"):
		// Send no MOVING without a usable address of another node. Without Config.Announce the address may be one that
		// the client cannot reach, and node-redis would retry forever. Nor can node-redis parse an IPv6 address.
		return nil, moveOff
	case port != c.dialedPort() && strings.HasPrefix(c.profile.currentInfo().libName, "redis-py"):
		// After MOVING, redis-py changes only the host and keeps the port, so it would come back to this node. It gets
		// FAILING_OVER instead, which only asks it to tolerate delays.
		b.Push(4)
		b.BulkString("FAILING_OVER")
		b.Int(s.moving.Load())
		b.Int(returnSeconds)
		b.BulkString("1")
		return b.Reply(), moveOff
	default:
		b.Push(4)
		b.BulkString("MOVING")
		b.Int(s.moving.Load())
		b.Int(returnSeconds)
		b.BulkString(to.address)
	}
	return b.Reply(), moveSent
}
