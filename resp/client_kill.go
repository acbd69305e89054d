package resp

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"holdfast/fsm"
)

func clientKill(c *conn, args [][]byte) (fsm.Reply, error) {
	if len(args) == 3 { // the old syntax of Redis 2.4: CLIENT KILL ip:port
		for _, other := range c.server.clients.open() {
			if other.address() == string(args[2]) {
				c.killClients(other)
				return fsm.OK, nil
			}
		}
		return nil, fsm.NewError("ERR", "No such client")
	}
	filter, err := c.server.parseKill(args[2:])
	if err != nil {
		return nil, err
	}
	killed := c.killMatching(filter)
	if !filter.isWholeUser() {
		return fsm.Int(int64(killed)), nil
	}
	// Kill again after the revocation, because a login may have been in the middle of its check.
	c.server.noteEndedLogins()
	if err := c.server.role.revokeLogins(c.ctx, filter.user); err != nil {
		return nil, errUnfinished
	}
	c.killMatching(filter)
	c.server.noteEndedLogins()
	return fsm.Int(int64(killed)), nil
}

func (c *conn) killMatching(filter killFilter) int {
	var killed []*conn
	for _, other := range c.server.clients.open() {
		if filter.matches(other) && !(filter.skipMe && other == c) {
			killed = append(killed, other)
		}
	}
	c.killClients(killed...)
	return len(killed)
}

// killClients closes the given connections at once, except c itself, which is closed after its reply. It returns only
// when the keyspace knows that the blocked clients among them have stopped waiting. Otherwise the next element of a
// list could go to a killed client.
func (c *conn) killClients(others ...*conn) {
	for _, other := range others {
		if other == c {
			c.closeAfterReply()
		} else {
			other.kill()
		}
	}
	for _, other := range others {
		if b := other.profile.blocked.Load(); b != nil {
			select {
			case <-b.ended:
			case <-c.ctx.Done():
				return
			}
		}
	}
}

// killFilter has the conditions by which CLIENT KILL selects connections. A condition that was not given has its zero
// value, except that skipMe defaults to true.
type killFilter struct {
	id          int64
	maxAge      time.Duration // MAXAGE: selects the connections that are at least this old
	addr, laddr *string       // ADDR and LADDR; nil if not given, because "" is a condition too, which no client meets
	kind, user  string
	skipMe      bool
}

func (s *Server) parseKill(args [][]byte) (killFilter, error) {
	f := killFilter{skipMe: true}
	for ; len(args) > 0; args = args[2:] {
		if len(args) == 1 {
			return f, fsm.ErrSyntax
		}
		value := string(args[1])
		switch strings.ToLower(string(args[0])) {
		case "id":
			id, err := strconv.ParseInt(value, 10, 64)
			if err != nil || id < 1 {
				return f, fsm.NewError("ERR", "client-id should be greater than 0")
			}
			f.id = id
		case "type":
			kind, err := parseClientType(args[1])
			if err != nil {
				return f, err
			}
			f.kind = kind
		case "maxage":
			age, ok := fsm.ParseInt(args[1])
			switch {
			case !ok:
				return f, fsm.NewError("ERR", "maxage is not an integer or out of range")
			case age <= 0:
				return f, fsm.NewError("ERR", "maxage should be greater than 0")
			}
			f.maxAge = time.Duration(min(age, math.MaxInt64/int64(time.Second))) * time.Second
		case "addr":
			f.addr = &value
		case "laddr":
			f.laddr = &value
		case "user":
			if s.accounts.user(value) == nil {
				return f, fsm.NewError("ERR", fmt.Sprintf("No such user '%s'", value))
			}
			f.user = value
		case "skipme":
			switch strings.ToLower(value) {
			case "yes":
				f.skipMe = true
			case "no":
				f.skipMe = false
			default:
				return f, fsm.ErrSyntax
			}
		default:
			return f, fsm.ErrSyntax
		}
	}
	return f, nil
}

// isWholeUser reports whether the filter selects a user's connections, and has no other condition.
func (f *killFilter) isWholeUser() bool {
	return f.user != "" && *f == killFilter{user: f.user, skipMe: f.skipMe}
}

func (f *killFilter) matches(c *conn) bool {
	info := c.profile.currentInfo()
	return time.Since(c.since) >= f.maxAge &&
		(f.user == "" || f.user == info.user) &&
		(f.id == 0 || f.id == c.id) &&
		(f.kind == "" || f.kind == info.kind()) &&
		(f.addr == nil || *f.addr == c.address()) &&
		(f.laddr == nil || *f.laddr == c.localAddress())
}
