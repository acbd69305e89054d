package resp

import (
	"fmt"
	"strings"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
)

// tellSwitches tells the subscribers on this node that belong to another node now than they did before.
func (s *Server) tellSwitches(nodes places) {
	members := s.role.Membership().Members
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	for _, sub := range s.hub.byConn {
		if strings.HasPrefix(sub.profile.currentInfo().libName, "ioredis") {
			time.AfterFunc(ioredisDelay, func() { s.tellSwitchLater(sub) })
		} else {
			s.tellSwitch(sub, nodes, members)
		}
	}
}

// ioredisDelay is how long ioredis has to find out by itself. If the message comes while it connects again
// because its node has died, ioredis gives up for good. Once it is connected, it listens anew.
const ioredisDelay = time.Second

func (s *Server) tellSwitchLater(sub *subscriber) {
	members := s.role.Membership().Members
	s.placement.mu.Lock()
	defer s.placement.mu.Unlock()
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	s.tellSwitch(sub, s.placement.places, members)
}

// tellMissedSwitch follows a subscription. Jedis asks for its master, subscribes, and never asks again, so it has to hear of a
// switch between the two.
func (c *conn) tellMissedSwitch() {
	if c.named.id == "" {
		return
	}
	s := c.server
	now := s.role.Membership()
	s.placement.mu.Lock()
	defer s.placement.mu.Unlock()
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	c.subs.sub.node = c.named
	c.named = place{}
	s.tellSwitch(c.subs.sub, s.withoutLost(s.placement.places, &now), now.Members)
}

// tellSwitch needs the locks of placement and hub. After +switch-master, Sentinel sends +slave for the old
// master. node-redis waits for that one.
func (s *Server) tellSwitch(sub *subscriber, nodes places, members []status.Member) {
	nodes = nodes.at(members, sub.sock.dataAddress)
	from, to := sub.node, s.choose(nodes, sub.sock)
	sub.node = to
	if from.address == "" || to.address == "" || from.address == to.address {
		return
	}
	for _, name := range s.masterNames() {
		sub.deliver("+switch-master", fmt.Sprintf("%s %s %s", name, from, to))
		sub.deliver("+slave", fmt.Sprintf("slave %s %s @ %s %s", from.address, from, name, to))
	}
}

// deliver sends a message only to this subscriber, as far as it listens to the channel. hub.mu is held.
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
