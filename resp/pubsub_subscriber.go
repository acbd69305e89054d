package resp

import (
	"holdfast/fsm"
)

// maxSubscriptions is the limit of each kind for one client.
const maxSubscriptions = 1 << 20

var errTooManySubscriptions = fsm.NewError("ERR", "too many subscriptions")

// subscriber is a connection as the hub knows it: its subscriptions, and the queue for their messages.
type subscriber struct {
	*pushQueue
	profile *profile
	store   Store  // the connection's at the first subscription: an agent subscribes with the rights of its user
	user    string // whose memory its subscriptions take
	agent   bool   // it stands for the clients of an agent, and gets the positions of messages
	told    uint64 // see positionsSince; guarded by hub.mu

	// names has the subscriptions by kind. Only the connection's own goroutine changes them,
	// and it holds hub.mu while it does. So it can read them without the lock; others cannot.
	names [4]map[string]struct{}

	node place // that the client belongs to, as far as it knows; guarded by placement.mu: see tellSwitches
}

// subscriber returns the connection's subscriber. From the first call on, all output goes through its queue.
func (c *conn) subscriber() *subscriber {
	if c.subs.sub != nil {
		return c.subs.sub
	}
	s := &subscriber{pushQueue: c.out.startQueue(), profile: &c.profile, user: c.login.user.Name, store: c.login.store}
	s.node = c.server.choose(c.server.role.openPlaces(c.socket), c.socket)
	for kind := range s.names {
		s.names[kind] = map[string]struct{}{}
	}
	c.subs.sub = s
	return s
}

// hearsPublishers is false at the Sentinel port, where the only messages are those of tellSwitch.
func (s *subscriber) hearsPublishers() bool { return s.sock.port == clientPort }

// count returns the number in a confirmation: channels and patterns together, or shard
// channels.
func (s *subscriber) count(kind subscriptionKind) int {
	if kind == toShard {
		return len(s.names[toShard])
	}
	return len(s.names[toChannel]) + len(s.names[toPattern])
}
