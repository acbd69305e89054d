package resp

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// revocations carries CLIENT KILL USER from the node that has run it to all other nodes and to the agents.
//
// As in Redis, removing a password closes no direct client's connection (for agents, see agentLockOut). The operator runs
// CLIENT KILL USER for that, which closes the user's connections at one node. These rules end the password's use everywhere else:
//
//  1. The node adds the user to a replicated revocationList. A message would miss a node that is cut off, and the
//     operator would have to repeat the command there.
//  2. A node that sees a new entry closes those connections of the user that could not log in again (see proof.admits).
//     The others stay, so the command costs clients with a valid password nothing at the other nodes.
//  3. It keeps closing them for sweepTime, counted from when its users are up to date. Otherwise it would miss a login
//     that was being checked.
//  4. A node counts each time that it ends logins, also those of deleted users, and sends the count with each answer to
//     a health check. When the count changes, an agent checks the logins of its clients, and calls Server.CloseRefused.
//     Otherwise a client that needs no node, as under MONITOR, would stay.
//
// TestRevocationIsPrompt in test/sim and TestRevokedCredentials in test/e2e guard this.
type revocations struct {
	ended atomic.Uint64 // how often this node has ended logins

	// Only Server.tick uses these fields.
	stored string         // the value of revocationsSetting at the last look
	seen   uint64         // its revocationList.count
	swept  revocationList // the revocations whose connections are being closed
	until  time.Time      // when closing them ends
}

const (
	revocationsSetting = "revoked-logins" // the replicated setting that holds the revocationList
	maxRevocations     = 64               // how many users a revocationList names
	sweepTime          = 2 * time.Second  // longer than the login throttle delays a client with the right password
)

// revocationList is the history of CLIENT KILL USER in a cluster. As text it is the count and the users, with spaces
// between them.
type revocationList struct {
	count uint64   // number of revocations
	users []string // the userDigest of the latest ones, newest first
}

// userDigest stands for a user's name, which may be long.
func userDigest(name string) string {
	sum := sha256.Sum256([]byte(name))
	return hex.EncodeToString(sum[:8])
}

func parseRevocations(text string) revocationList {
	number, users, _ := strings.Cut(text, " ")
	count, _ := strconv.ParseUint(number, 10, 64) // a missing setting is an empty list
	return revocationList{count, strings.Fields(users)}
}

func (l revocationList) String() string {
	return strconv.FormatUint(l.count, 10) + " " + strings.Join(l.users, " ")
}

// after returns the list that results if the revocations of l happen after those of earlier.
func (l revocationList) after(earlier revocationList) revocationList {
	users := slices.Concat(l.users, earlier.users)
	return revocationList{l.count + earlier.count, users[:min(len(users), maxRevocations)]}
}

// since returns the revocations that have followed the first ones. It returns all if there are fewer, as in an older copy
// of the state.
func (l revocationList) since(first uint64) revocationList {
	if first > l.count {
		return l
	}
	return revocationList{l.count - first, l.users[:min(uint64(len(l.users)), l.count-first)]}
}

// mayHave reports whether a user is in the list, or may be among the revocations that it counts without naming them.
func (l revocationList) mayHave(user string) bool {
	return l.count > uint64(len(l.users)) || slices.Contains(l.users, userDigest(user))
}

// revokeLogins adds a user to the revocationList. It also revokes the user's tickets, because a node of release 0.6.0
// accepts them whatever has become of their password. It returns when every reachable node has applied both.
func (r *nodeRole) revokeLogins(ctx context.Context, user string) error {
	if err := r.RevokeTickets(ctx, "", user); err != nil || r.Status().Version < fsm.VersionConfigReplace {
		return err
	}
	for {
		old, _ := r.Setting(revocationsSetting)
		list := revocationList{1, []string{userDigest(user)}}.after(parseRevocations(old))
		replace := serverCall(commandLine{[]byte("CONFIG"), []byte("REPLACE"), []byte(revocationsSetting), []byte(old), []byte(list.String())})
		replies, err := r.Write(ctx, []fsm.Request{requestOf(replace)}, r.server.cfg.GroupBytes)
		if err != nil {
			return err
		}
		if err := replyError(replies[0]); err != nil {
			return err
		}
		if err := r.Settle(ctx); err != nil || slices.Equal(replies[0], fsm.OK) { // otherwise another revocation came first
			return err
		}
	}
}

func (*agentRole) revokeLogins(context.Context, string) error { return nil }

// enforceRevocations closes the connections that the revocationList has ended. It must be called ten times a second.
func (s *Server) enforceRevocations(now time.Time) {
	r := &s.revocations
	if stored, _ := s.store.Setting(revocationsSetting); stored != r.stored && s.accounts.known.Load() {
		list := parseRevocations(stored)
		r.swept = list.since(r.seen).after(r.swept)
		r.stored, r.seen, r.until = stored, list.count, now.Add(sweepTime)
		s.noteEndedLogins()
	}
	switch {
	case r.swept.count == 0:
		return
	case !s.accounts.current.Load():
		r.until = now.Add(sweepTime)
	case now.After(r.until):
		defer func() { r.swept = revocationList{} }()
	}
	for _, c := range s.clients.open() {
		p := c.profile.proof.Load()
		if p == nil {
			continue
		}
		// A client may have subscribed under the revoked login, and then logged in as another user.
		user := s.accounts.user(p.user)
		if !p.admits(user) && r.swept.mayHave(p.user) || user != nil && !s.hub.enforce(c.socket, user) {
			s.endLogin(c)
		}
	}
}

// endLogin closes a connection whose credential has been revoked.
func (s *Server) endLogin(c *conn) {
	c.kill()
	s.noteEndedLogins()
}

// noteEndedLogins makes this node's agents check the logins of their clients, and lets them learn the result quickly.
func (s *Server) noteEndedLogins() {
	s.accounts.loginThrottle.Hurry()
	s.revocations.ended.Add(1)
}

// endedLogins returns this node's count for an agent, as a text that differs from that of any other node.
func (s *Server) endedLogins() agentproto.Setting {
	return agentproto.Setting{Name: agentproto.EndedLogins, Value: s.runID[:8] + ":" + strconv.FormatUint(s.revocations.ended.Load(), 10)}
}

// proof is what a connection has logged in with, at a node. It never changes, so other goroutines may read it.
type proof struct {
	user        string
	password    string // the hash of the password, for which a ticket may have stood; "" for other logins
	certificate bool   // the client's certificate names the user
}

// admits reports whether a new connection could log in with the proof. user is the present state of p.user, or nil.
func (p *proof) admits(user *fsm.User) bool {
	if user == nil || !user.Enabled {
		return false
	}
	return p.certificate || user.NoPass || hasPasswordHash(user, p.password)
}

// CloseRefused closes, at an agent, the connections that depend on a login that the nodes have stopped accepting. Those
// are the connections that have sent its password, and those that get messages through it.
//
// Other clients of the agent's own user stay, and get NOAUTH until the agent has a valid password again, because a new
// connection would be no better off. The exceptions have a transaction or a wait whose permissions were checked before.
func (s *Server) CloseRefused(user Upstream) {
	s.CutOff(user)
	s.CutOffFrom(user, uint64(toChanges), "")
	for _, c := range s.clients.open() {
		info := c.profile.currentInfo()
		hasBegun := info.monitoring || info.queued >= 0 || c.profile.blocked.Load() != nil
		if info.store == Store(user) && (info.store != s.store || hasBegun) {
			c.kill()
		}
	}
}
