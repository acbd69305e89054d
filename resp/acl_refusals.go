package resp

import (
	"context"
	"slices"
	"strings"
	"time"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// Refusal is a command that a node has denied to a user, and would still deny. It omits the arguments, because a key
// may be a session id.
type Refusal struct {
	User, Command string
	Reason        string          // what the user lacks permission for: "database", "command", "key" or "channel"
	Admin         bool            // the command is administrative
	Exposes       bool            // the user is limited to some keys, and a grant could let it reach other users' data
	Ages          []time.Duration // how long ago the last few denials happened, newest first
}

// refusedLine records the denials of one command to one user, for Server.Refusals. The entries of ACL LOG cannot serve
// that purpose, because they do not name the command of a denied key, and failed logins displace them.
type refusedLine struct {
	user  string
	row   *row
	call  fsm.Call    // the last denied call, kept to recheck it against later permissions
	times []time.Time // when the last denials happened, newest first
}

const (
	maxRefusedLines = 128
	maxRefusedArgs  = 32
	maxRefusedTimes = 3 // denial times kept for each user and command: as many as cluster/health needs to report the denials
)

// addRefused remembers a denied command line for Refusals.
func (l *aclLog) addRefused(user string, r *row, call fsm.Call) {
	if expectsDenial(r, call.Args) {
		return
	}
	line := refusedLine{user, r, fsm.Call{DB: call.DB, Args: clipArgs(call.Args)}, []time.Time{time.Now()}}
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.refused, func(old refusedLine) bool { return old.user == user && old.row.full == r.full })
	if i >= 0 {
		earlier := l.refused[i].times
		line.times = append(line.times, earlier[:min(len(earlier), maxRefusedTimes-1)]...)
		l.refused = slices.Delete(l.refused, i, i+1)
	}
	kept := min(len(l.refused), maxRefusedLines-1)
	l.refused = slices.Insert(l.refused[:kept], 0, line)
}

// expectsDenial reports whether a command line is one that client libraries or Holdfast's tools send on their own, and
// can do without. Its denial does no harm, so it is left out of Server.Refusals.
func expectsDenial(r *row, args [][]byte) bool {
	last := truncated(args[len(args)-1], aclLogBytes)
	switch r.full {
	case "client|id", "client|maint_notifications", "client|no-touch", "client|setinfo", "client|setname", "cluster|nodes",
		"cluster|slots", "command", "command|docs", "info", "policy|list", "policy|test", "sentinel|masters", "session|restore":
		return true
	case "config|get":
		// A denied CONFIG GET is harmless only for the parameters that StackExchange.Redis and holdfast import ask for.
		// Spring Session, for one, does not start if its CONFIG GET is denied.
		ofStackExchange := []string{"databases", "replica-read-only", "slave-read-only", "timeout"}
		ofImport := []string{"maxmemory-policy", "proto-max-bulk-len"}
		return slices.Contains(ofStackExchange, last) || slices.Contains(ofImport, last)
	}
	return strings.Contains(last, "__Booksleeve_") // the key and the channel that StackExchange.Redis uses internally
}

// clipArgs returns a copy of at most maxRefusedArgs arguments, each cut to aclLogBytes.
func clipArgs(args [][]byte) (clipped [][]byte) {
	for _, arg := range args[:min(len(args), maxRefusedArgs)] {
		clipped = append(clipped, slices.Clone(arg[:min(len(arg), aclLogBytes)]))
	}
	return clipped
}

// Refusals returns the commands that a node has denied since ACL LOG RESET, except those that their users have been
// allowed since.
func (s *Server) Refusals() (refusals []Refusal) {
	s.accounts.aclLog.mu.Lock()
	lines := slices.Clone(s.accounts.aclLog.refused)
	s.accounts.aclLog.mu.Unlock()
	for _, line := range lines {
		user := s.accounts.user(line.user)
		if user == nil {
			continue
		}
		denial := s.accounts.denial(user, s.store, line.row, line.call)
		if denial == nil {
			continue
		}
		r := Refusal{User: truncated(user.Name, aclLogBytes), Command: line.row.full, Reason: denial.Reason, Admin: line.row.Flags&fsm.Admin != 0}
		r.Exposes = exposesOthers(user, line.row)
		for _, at := range line.times {
			r.Ages = append(r.Ages, time.Since(at))
		}
		refusals = append(refusals, r)
	}
	return refusals
}

// ReportDenial is ReportDeniedCall for a command line in database 0.
func ReportDenial(ctx context.Context, upstream Upstream, args [][]byte, inMulti bool) {
	ReportDeniedCall(ctx, upstream, serverCall(args), inMulti)
}

// ReportDeniedCall tells an agent's node of a command that the agent has denied by itself. Its line is appended to an
// empty client report (see agentReport), because a node of release 0.3.0 reads only that part of the message.
func ReportDeniedCall(ctx context.Context, upstream Upstream, call fsm.Call, inMulti bool) {
	report := agentproto.Report{Denial: agentproto.Denial{InMulti: inMulti, Args: clipArgs(call.Args)}}
	callAgentCommand(ctx, upstream, call.DB, agentproto.NameReport, report.Encode())
}

// noteDenial records the command line that an agent has sent with ReportDeniedCall in the ACL log, if this node would deny
// it too. It never runs the command.
func (a *agentLink) noteDenial(db uint8, denial agentproto.Denial) {
	r, err := a.env.table.lookup(denial.Args)
	if err == nil && r.Accepts(len(denial.Args)) {
		a.login.check(r, fsm.Call{DB: db, Args: denial.Args}, aclContext(denial.InMulti))
	}
}
