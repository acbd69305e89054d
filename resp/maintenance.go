package resp

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"holdfast/fsm"
)

// Clients send CLIENT MAINT_NOTIFICATIONS to hear of planned work. When a node stops, it tells them
//
//	>4 MOVING seq seconds host:port
//
// They connect to that address, wait for the replies that they still expect, and close the old connection.
// Their commands wait meanwhile, and none fails. The command comes from Redis Enterprise. Its messages are
// not documented, so what is here follows the source of the client libraries.
const (
	// moveTime is how long a node that stops waits for these clients.
	moveTime = 5 * time.Second

	// silentTime is for clients that have been told and do nothing: pools do not look at idle connections. One that
	// moves at once needs less.
	silentTime = time.Second

	// settleTime is how long the node stays after the last client has moved. A pool that finds its connections busy with
	// the move dials the old address again, and these new connections can be told only after their handshake.
	settleTime = 250 * time.Millisecond

	// returnSeconds is for clients that go back to the old address after some time: the node should be
	// there again.
	returnSeconds = 30

	// reconnectSeconds is for clients that get no address. They connect again, to the address that they
	// know, after half of this time. It must be over before moveTime is.
	reconnectSeconds = 6
)

// maintenance is what a client has asked for.
type maintenance struct {
	state    atomic.Int32
	endpoint string // the kind of address that MOVING should have
}

const (
	untold  int32 = iota // it did not ask, or there is nothing to tell it
	waiting              // it wants to be told
	told                 // it has got MOVING
	returns              // it has got MOVING without an address: it is silent at first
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
	case state == waiting && c.out.version != 3:
		return nil, errOnlyRESP3
	}
	c.maintenance.endpoint = endpoint
	c.maintenance.state.Store(state)
	return fsm.OK, nil
}

func parseMaintNotifications(args [][]byte) (state int32, endpoint string, err error) {
	switch strings.ToLower(string(args[0])) {
	case "on":
		state = waiting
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

// awaitMoves tells clients to move, and waits until they have.
func (s *Server) awaitMoves(ctx context.Context) {
	begun := time.Now()
	s.moving.Store(begun.Unix()) // redis-py ignores a number that it has seen
	ctx, cancel := context.WithTimeout(ctx, moveTime)
	defer cancel()
	var lastMoving time.Time
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		moving := false
		for _, c := range s.clients.all() {
			state := c.maintenance.state.Load()
			moving = moving || state == returns || state != untold && c.profile.mayMove(begun)
			if state == waiting {
				c.wake() // the connection's own goroutine writes: see tellMove
			}
		}
		if moving {
			lastMoving = time.Now()
		} else if time.Since(lastMoving) > settleTime {
			return
		}
	}
}

// mayMove reports whether the client is probably about to go. begun is when the node began to tell clients.
func (p *profile) mayMove(begun time.Time) bool {
	active := time.UnixMilli(p.lastActive.Load())
	return p.blocked.Load() == nil && (time.Since(begun) < silentTime || time.Since(active) < silentTime)
}

// tellMove tells the client to move if this node stops. Between commands that belong together, it waits.
func (c *conn) tellMove() {
	if c.server.moving.Load() == 0 || c.maintenance.state.Load() != waiting || c.multi != nil || c.watch.id != 0 {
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

// moveMessage returns what to tell the client, or nil, and its next state.
func (c *conn) moveMessage() (message fsm.Reply, next int32) {
	s := c.server
	to := s.role.openPlaces(c.socket).without(s.placement.self).find(c.clientHost())
	host, port := to.split()
	var b fsm.Builder
	switch {
	case c.subs.sub != nil || c.out.version != 3: // clients do not move their subscriptions
		return nil, untold
	case c.maintenance.endpoint == "none": // node-redis ends its process if another client gets no address
		b.Push(4)
		b.BulkString("MOVING")
		b.Int(s.moving.Load())
		b.Int(reconnectSeconds)
		b.Nil()
		return b.Reply(), returns
	case s.cfg.Announce == "" || to.id == "" || strings.Contains(host, ":"):
		// The address may be one that the client cannot reach. node-redis would try for ever. Nor can it
		// read an IPv6 address.
		return nil, untold
	case port != c.dialedPort() && strings.HasPrefix(c.profile.currentInfo().libName, "redis-py"):
		// redis-py changes only the host, and would come back here. So it is only asked to be patient.
		b.Push(4)
		b.BulkString("FAILING_OVER")
		b.Int(s.moving.Load())
		b.Int(returnSeconds)
		b.BulkString("1")
		return b.Reply(), untold
	default:
		b.Push(4)
		b.BulkString("MOVING")
		b.Int(s.moving.Load())
		b.Int(returnSeconds)
		b.BulkString(to.address)
	}
	return b.Reply(), told
}
