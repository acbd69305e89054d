package resp

import (
	"fmt"
	"strings"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
)

// switchMaster is the channel on which a Sentinel client learns of a new master.
const switchMaster = "+switch-master"

// notifySwitches sends +switch-master to each Sentinel client of this server whose master changes under the given new
// list of nodes that accept clients. The caller holds placement.mu.
func (s *Server) notifySwitches(nodes places) {
	members := s.role.Membership().Members
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	for _, sub := range s.hub.byConn {
		if strings.HasPrefix(sub.profile.currentInfo().libName, "ioredis") {
			time.AfterFunc(ioredisDelay, func() { s.notifySwitchLater(sub) })
		} else {
			s.notifySwitch(sub, nodes, members)
		}
	}
}

// ioredisDelay delays +switch-master for ioredis, so that it first notices a dead node by itself. If the message
// arrives while ioredis is reconnecting, it gives up for good. Once it is connected, it subscribes again.
const ioredisDelay = time.Second

func (s *Server) notifySwitchLater(sub *subscriber) {
	members := s.role.Membership().Members
	s.placement.mu.Lock()
	defer s.placement.mu.Unlock()
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	s.notifySwitch(sub, s.placement.places, members)
}

// notifyMissedSwitch is called after a subscription, and sends +switch-master if the client's node has changed since it
// asked for its master. Jedis asks, subscribes, and never asks again, so it would otherwise miss a switch between the
// two steps.
func (c *conn) notifyMissedSwitch() {
	if c.namedMaster.id == "" {
		return
	}
	s := c.server
	now := s.role.Membership()
	s.placement.mu.Lock()
	defer s.placement.mu.Unlock()
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	c.subs.sub.node = c.namedMaster
	c.namedMaster = place{}
	s.notifySwitch(c.subs.sub, s.withoutLost(s.placement.places, &now), now.Members)
}

// notifySwitch sends +switch-master to a subscriber if its assigned node among nodes has changed. Like Sentinel, it
// then sends +slave for the old master, which node-redis waits for. The caller holds placement.mu and hub.mu.
func (s *Server) notifySwitch(sub *subscriber, nodes places, members []status.Member) {
	nodes = nodes.at(members, sub.sock.dataAddress)
	from, to := sub.node, s.choose(nodes, sub.sock)
	sub.node = to
	if from.address == "" || to.address == "" || from.address == to.address {
		return
	}
	for _, name := range s.masterNames() {
		sub.deliver(switchMaster, fmt.Sprintf("%s %s %s", name, from, to))
		sub.deliver("+slave", fmt.Sprintf("slave %s %s @ %s %s", from.address, from, name, to))
	}
}

// deliver sends a message to this subscriber alone, if it has subscribed to the channel or a matching pattern. The
// caller holds hub.mu.
func (s *subscriber) deliver(channel, text string) {
	if _, listens := s.names[toChannel][channel]; listens {
		s.push(message("message", channel, []byte(text)))
	}
	for pattern := range s.names[toPattern] {
		if fsm.Match([]byte(pattern), []byte(channel)) {
			s.push(message("pmessage", pattern, []byte(channel), []byte(text)))
		}
	}
}
