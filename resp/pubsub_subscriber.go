package resp

import (
	"holdfast/fsm"
)

// maxSubscriptions limits one client's subscriptions of each kind.
const maxSubscriptions = 1 << 20

var errTooManySubscriptions = fsm.NewError("ERR", "too many subscriptions")

// subscriber is a connection as the hub knows it: its subscriptions, and the queue for their messages.
type subscriber struct {
	*pushQueue
	profile  *profile
	accounts *accounts
	store    Store  // the connection's Store when its current subscriptions began; an agent subscribes at its node as that Store's user
	user     string // the ACL user against whose memory quota the subscriptions count
	// agent is true for an agent's connection, which stands for many clients, and gets each message's source and
	// sequence number.
	agent bool
	// byNode is true for an agent that gets the positions of nodes instead of publishers: see replayBuffer. told is the
	// value that sourceTable.changes had when the agent was last sent positions. Both are guarded by hub.mu.
	byNode bool
	told   uint64
	filter streamFilter // the keys and prefixes whose changes an agent needs; guarded by hub.mu

	// names has the subscriptions, indexed by subscriptionKind. Only the connection's own goroutine changes them, under
	// hub.mu, so that goroutine may read them without the lock. Other goroutines need hub.mu.
	names [4]map[string]struct{}

	node place // the node that a Sentinel client takes for its master; guarded by placement.mu: see notifySwitches
}

// subscriber returns the connection's subscriber, which it creates on the first call. From then on, all output goes
// through the subscriber's queue.
func (c *conn) subscriber() *subscriber {
	if c.subs.sub != nil {
		return c.subs.sub
	}
	s := &subscriber{pushQueue: c.out.startQueue(), profile: &c.profile, accounts: c.login.accounts,
		user: c.login.user.Name, store: c.login.store}
	s.node = c.server.choose(c.server.role.openPlaces(c.socket), c.socket)
	for kind := range s.names {
		s.names[kind] = map[string]struct{}{}
	}
	c.subs.sub = s
	return s
}

// hearsPublishers reports whether the subscriber gets published messages. At the Sentinel port it gets only Sentinel
// events such as +switch-master: see notifySwitch.
func (s *subscriber) hearsPublishers() bool { return s.sock.port == clientPort }

// count returns the number of subscriptions that a confirmation of this kind shows: channels and patterns together, or
// shard channels.
func (s *subscriber) count(kind subscriptionKind) int {
	if kind == toShard {
		return len(s.names[toShard])
	}
	return len(s.names[toChannel]) + len(s.names[toPattern])
}
