package resp

import (
	"time"

	"holdfast/fsm"
)

// agentLockOut closes the connections of agents that could not log in again, because their password was removed or their
// user disabled.
//
// An agent lends its login to every new client, so its open connection would keep the password working. An agent that
// has a valid password by now reconnects, and its clients notice nothing. Any other is refused, and then refuses its clients.
//
// A connection is closed only when two consecutive passes have found it, so that a change which was sent through that very
// connection gets its reply first. Only Server.tick uses the fields. TestRemovedPasswordLocksAgentOut in test/sim guards this.
type agentLockOut struct {
	users *fsm.Users     // the users at the last pass
	last  time.Time      // when the last pass ran
	until time.Time      // passes go on until then, because a login may have been in the middle of its check
	found map[*conn]bool // the connections that the last pass has found
}

// lockOutInterval is the time between two passes of agentLockOut.
const lockOutInterval = 500 * time.Millisecond

// lockOutAgents runs a pass of agentLockOut if one is due. It must be called ten times a second.
func (s *Server) lockOutAgents(now time.Time) {
	l := &s.lockOut
	if s.node == nil || !s.accounts.known.Load() || now.Sub(l.last) < lockOutInterval {
		return
	}
	if users := s.store.Users(); users != l.users {
		l.users, l.until = users, now.Add(sweepTime)
	}
	if now.After(l.until) && len(l.found) == 0 {
		return
	}
	found := map[*conn]bool{}
	for _, c := range s.clients.open() {
		p := c.profile.proof.Load()
		switch {
		case p == nil, !c.profile.currentInfo().agent, p.admits(s.accounts.user(p.user)):
		case l.found[c]:
			s.endLogin(c)
		default:
			found[c] = true
		}
	}
	l.last, l.found = now, found
}
