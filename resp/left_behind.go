package resp

import (
	"slices"
	"strings"

	"holdfast/cluster/status"
)

// checkLeftBehind disconnects clients while the node lags, and so does not learn of changes. The parameters is and was
// are Status.LeftBehind now and at the previous call. It disconnects the clients that take silence to mean that nothing
// has changed: tracking, subscribed and blocked ones. A caching client then drops its copies, and an agent checks its
// node at once.
func (s *Server) checkLeftBehind(is, was bool) {
	switch {
	case is && !was:
		s.log.Warn("this node is left behind; disconnecting its tracking, subscribed and blocked clients")
	case was && !is:
		s.log.Info("this node is no longer left behind")
	}
	if !is {
		return
	}
	s.placement.setOpen(false)
	for _, c := range s.clients.all() {
		if c.profile.blocked.Load() != nil || c.profile.currentInfo().tracking != nil || s.hub.hasSubscriptions(c.socket) {
			c.kill()
		}
	}
}

// hasSubscriptions reports whether a connection waits for published messages: see subscriber.awaitsMessages.
func (h *hub) hasSubscriptions(sock *socket) bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	s := h.byConn[sock]
	return s != nil && s.awaitsMessages()
}

// awaitsMessages reports whether a subscriber waits for published messages. A client that has only the channels of
// Sentinel does not count, because it needs its connection to receive the +switch-master that sends it to another node.
// The caller holds hub.mu.
func (s *subscriber) awaitsMessages() bool {
	if !s.hearsPublishers() {
		return false
	}
	_, followsSentinel := s.names[toChannel][switchMaster]
	for _, names := range s.names {
		for name := range names {
			if !followsSentinel || !isSentinelEvent(name) {
				return true
			}
		}
	}
	return s.agent
}

// isSentinelEvent reports whether a channel or pattern has the form of Sentinel's, such as +sdown or -odown.
func isSentinelEvent(name string) bool {
	return strings.HasPrefix(name, "+") || strings.HasPrefix(name, "-")
}

// followsLeader reports whether a node has a reachable leader and is not lagging, so that it can serve an agent.
// Receiving a leader's heartbeats is not enough for that.
func followsLeader(node *Status) bool {
	isUnreachable := func(m status.Member) bool { return m.ID == node.LeaderID && !m.Reachable }
	return node.LeaderID != "" && !node.LeftBehind && !slices.ContainsFunc(node.Members, isUnreachable)
}
