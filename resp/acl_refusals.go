package resp

import (
	"context"
	"slices"
	"strings"
	"time"

	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// Refusal is a command that a node has denied to a user, and would still deny. It has no arguments, because a key may be a session id.
type Refusal struct {
	User, Command string
	Reason        string          // "command", "key" or "channel"
	Admin         bool            // the command is administrative
	Ages          []time.Duration // of the last few denials, the newest first
}

// refusedLine has the denials of one command to one user. The entries of ACL LOG cannot stand in for it, because they do not name
// the command of a denied key, and failed logins displace them.
type refusedLine struct {
	user  string
	row   *row
	args  [][]byte    // of the last denial, so that they can be checked against later rights
	times []time.Time // the newest first
}

const (
	maxRefusedLines = 128
	maxRefusedArgs  = 32
	maxRefusedTimes = 3 // as many as a finding needs
)

// addRefused remembers a denied command line for Refusals.
func (l *aclLog) addRefused(user string, r *row, args [][]byte) {
	if expectsDenial(r, args) {
		return
	}
	line := refusedLine{user, r, clipArgs(args), []time.Time{time.Now()}}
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

// expectsDenial reports whether libraries or our tools send a command line unasked, and carry on without its answer.
func expectsDenial(r *row, args [][]byte) bool {
	last := beginning(args[len(args)-1], aclLogBytes)
	switch r.full {
	case "client|id", "client|maint_notifications", "client|no-touch", "client|setinfo", "client|setname", "cluster|nodes",
		"cluster|slots", "command", "command|docs", "info", "policy|list", "policy|test", "sentinel|masters", "session|restore":
		return true
	case "config|get": // it depends on the parameter, because Spring Session does not start without its answer
		ofStackExchange := []string{"databases", "replica-read-only", "slave-read-only", "timeout"}
		ofImport := []string{"maxmemory-policy", "proto-max-bulk-len"}
		return slices.Contains(ofStackExchange, last) || slices.Contains(ofImport, last)
	}
	return strings.Contains(last, "__Booksleeve_") // the key and the channel of StackExchange.Redis
}

// clipArgs returns a copy of bounded size.
func clipArgs(args [][]byte) (clipped [][]byte) {
	for _, arg := range args[:min(len(args), maxRefusedArgs)] {
		clipped = append(clipped, slices.Clone(arg[:min(len(arg), aclLogBytes)]))
	}
	return clipped
}

// Refusals returns what a node has denied since ACL LOG RESET, without what has been granted since.
func (s *Server) Refusals() (refusals []Refusal) {
	s.accounts.aclLog.mu.Lock()
	lines := slices.Clone(s.accounts.aclLog.refused)
	s.accounts.aclLog.mu.Unlock()
	for _, line := range lines {
		user := s.accounts.user(line.user)
		if user == nil {
			continue
		}
		denial := user.Check(&line.row.Command, line.args)
		if denial == nil {
			continue
		}
		r := Refusal{User: beginning(user.Name, aclLogBytes), Command: line.row.full, Reason: denial.Reason, Admin: line.row.Flags&fsm.Admin != 0}
		for _, at := range line.times {
			r.Ages = append(r.Ages, time.Since(at))
		}
		refusals = append(refusals, r)
	}
	return refusals
}

// ReportDenial tells an agent's node of a command line that the agent has denied by itself. The line follows a report without
// clients, which is all that a node of release 0.3.0 reads: see agentReport.
func ReportDenial(ctx context.Context, upstream Upstream, args [][]byte, inMulti bool) {
	e := encodeReport("", 0, 0, "")
	e.Bool(inMulti)
	for _, arg := range clipArgs(args) {
		e.Bytes(arg)
	}
	callAgentCommand(ctx, upstream, "REPORT", e.Buf)
}

// noteDenial logs the line of ReportDenial if this node would deny it too. It never runs the line.
func (a *agentLink) noteDenial(message *wire.Decoder) error {
	where := aclContext(message.Bool())
	var args [][]byte
	for message.Left() > 0 && len(args) < maxRefusedArgs {
		args = append(args, message.Bytes())
	}
	if message.Err != nil || len(args) == 0 {
		return errAgentMessage
	}
	r, err := a.env.table.lookup(args)
	if err == nil && r.Accepts(len(args)) {
		a.login.check(r, args, where)
	}
	return nil
}
