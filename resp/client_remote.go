package resp

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/internal/agentproto"
	"holdfast/internal/jitter"
)

// CLIENT LIST includes the named clients of other nodes and of agents, because queue libraries find their workers
// there. Each agent reports its named clients to its node, and CLIENT LIST asks all nodes by broadcast. Earlier
// releases neither report nor answer, so their clients are missing, like those of a node that is down or slow.
//
// Any user can pose as an agent. So an agent reports each ACL user's clients under that user's login, and a user who sees only
// its own connections gets no line that another has reported.
const (
	maxListBytes   = 1 << 20 // limits the CLIENT LIST lines of one clientReport; further clients are left out
	maxReportBytes = 8 << 20 // limits all agents' client reports at one node; ACL users share it through a userQuota

	reportInterval = time.Second            // time between an agent's client reports while no name changes
	reportPause    = 100 * time.Millisecond // minimum time between two client reports of an agent
	reportLifetime = 5 * time.Second        // a node drops a client report of this age, assuming that the agent is gone
	listTimeout    = time.Second            // how long an agent waits for its node in callAgentCommand
)

// clientReport has the named clients of a node, or those that an agent has reported under one ACL user's login.
type clientReport struct {
	source string // the node's id, or the hash of the agent's secret followed by a space and the user
	number uint64 // sequence number of the report; after a failover two nodes may have a report of one agent, and the higher wins
	lines  string // the clients' lines for CLIENT LIST, as remoteLines has rewritten them

	user     string
	received time.Time
}

func (r clientReport) size() int64 { return int64(len(r.lines)) + 256 }

// clientReports has, at a node, the last report of each of its agents for each ACL user.
type clientReports struct {
	mu       sync.Mutex
	bySource map[string]clientReport
	taken    userQuota
}

// put replaces an agent's report. It returns false, and keeps no report of that agent, if the quota of the agent's user
// is exhausted.
func (all *clientReports) put(r clientReport) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.drop(r.source)
	if !all.taken.take(r.user, r.size(), maxReportBytes) {
		return false
	}
	if all.bySource == nil {
		all.bySource = map[string]clientReport{}
	}
	all.bySource[r.source] = r
	return true
}

func (all *clientReports) drop(source string) {
	if old, ok := all.bySource[source]; ok {
		all.taken.give(old.user, old.size())
		delete(all.bySource, source)
	}
}

func (all *clientReports) expire(now time.Time) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for source, r := range all.bySource {
		if now.Sub(r.received) > reportLifetime {
			all.drop(source)
		}
	}
}

func (all *clientReports) list() []clientReport {
	all.mu.Lock()
	defer all.mu.Unlock()
	return slices.Collect(maps.Values(all.bySource))
}

// userClients are the named clients of one ACL user at a server.
type userClients struct {
	lines string   // for CLIENT LIST
	via   Upstream // at an agent, a login of that user which the nodes accept; nil if there is none
}

// namedClients returns this server's named clients by ACL user, without the connections of agents.
func (s *Server) namedClients() map[string]userClients {
	lines, via := map[string][]string{}, map[string]Upstream{}
	now, size := time.Now(), map[string]int{}
	for _, c := range s.clients.open() {
		info := c.profile.currentInfo()
		if info.name == "" || info.agent {
			continue
		}
		line := c.profile.describe(now) + "\n"
		size[info.user] += len(line)
		if size[info.user] > maxListBytes {
			continue
		}
		lines[info.user] = append(lines[info.user], line)
		if upstream, ok := info.store.(Upstream); ok && upstream.LoggedIn() && upstream.UserName() == info.user {
			via[info.user] = upstream
		}
	}
	byUser := map[string]userClients{}
	for user := range lines {
		byUser[user] = userClients{strings.Join(lines[user], ""), via[user]}
	}
	return byUser
}

// remoteLines rewrites lines of CLIENT LIST for display by another process. The ids, ports and descriptors by which
// CLIENT KILL, UNBLOCK and TRACKING select a client would mean a different client there, so they are blanked, and the
// owning process and its id for the client are appended. Any user can pose as an agent, so no field of the input is
// trusted to occur only once.
func remoteLines(lines, owner string) string {
	var b strings.Builder
	for line := range strings.Lines(lines) {
		id, shown := int64(0), []string{"id=0"}
		for field := range strings.FieldsFuncSeq(line, func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }) {
			switch name, value, ok := strings.Cut(field, "="); {
			case !ok, name == "owner", name == "owner-id":
			case name == "id":
				id, _ = fsm.ParseInt([]byte(value))
			case name == "addr", name == "laddr":
				host, _, _ := net.SplitHostPort(value)
				if net.ParseIP(host) == nil {
					host = "?" // hide the path of a Unix socket, which could equal a local client's address
				}
				shown = append(shown, name+"="+net.JoinHostPort(host, "0"))
			case name == "fd", name == "redir":
				shown = append(shown, name+"=-1")
			default:
				shown = append(shown, field)
			}
		}
		line = fmt.Sprintf("%s owner=%s owner-id=%d\n", strings.Join(shown, " "), owner, id)
		if b.Len()+len(line) > maxListBytes {
			break
		}
		b.WriteString(line)
	}
	return b.String()
}

// answerClients answers the broadcast askClients, which CLIENT LIST sends, with the client reports of this node and its
// agents. Unless user is "", they have only that ACL user's clients. Each clientReport is encoded as source | number | lines.
func (s *Server) answerClients(user string) []byte {
	self, named := s.placement.self, s.namedClients()
	var own strings.Builder
	for _, name := range slices.Sorted(maps.Keys(named)) {
		if user == "" || name == user {
			own.WriteString(named[name].lines)
		}
	}
	reports := s.reports.list()
	if user != "" {
		reports = reportsOf(user, reports)
	}
	var e wire.Encoder
	for _, r := range append(reports, clientReport{source: self, lines: remoteLines(own.String(), "node:"+self)}) {
		e.String(r.source)
		e.Uint(r.number)
		e.String(r.lines)
	}
	return e.Buf
}

// reportsOf returns the reports that an ACL user has sent, with only the lines of its own clients. An agent of release 0.6.0
// sends those of all its users in one report.
func reportsOf(user string, all []clientReport) (own []clientReport) {
	for _, r := range all {
		if r.user != user {
			continue
		}
		var lines strings.Builder
		for line := range strings.Lines(r.lines) {
			if remoteField(line, "user") == user {
				lines.WriteString(line)
			}
		}
		r.lines = lines.String()
		own = append(own, r)
	}
	return own
}

// gatherClients asks all nodes for their named clients and those of their agents, and returns the CLIENT LIST lines.
// The parameter except names a node or agent to leave out, and user is the result of conn.listedUser.
func (s *Server) gatherClients(ctx context.Context, except, user string) string {
	question := encodeQuestion(askClients)
	if user != "" {
		question = encodeQuestion(askOwnClients, []byte(user))
	}
	newest := map[string]clientReport{}
	for _, answer := range s.node.Broadcast(ctx, question) {
		for d := (wire.Decoder{Buf: answer}); d.Left() > 0 && d.Err == nil; {
			r := clientReport{source: d.String(), number: d.Uint(), lines: d.String()}
			isExcepted := r.source == except || strings.HasPrefix(r.source, except+" ")
			if d.Err == nil && !isExcepted && r.number >= newest[r.source].number {
				newest[r.source] = r
			}
		}
	}
	var b strings.Builder
	for _, source := range slices.Sorted(maps.Keys(newest)) {
		b.WriteString(newest[source].lines)
	}
	return b.String()
}

// callAgentCommand sends a subcommand of AGENT to an agent's node, and returns the text of the answer, or "" after a
// failure. The subcommand travels inside AGENT CALL, so that it adds nothing to the error statistics of an older node
// that does not know it.
func callAgentCommand(ctx context.Context, upstream Upstream, db uint8, name string, message []byte) string {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	reply, err := upstream.Call(ctx, fsm.Call{DB: db, Args: agentproto.Args(name, message)})
	if err != nil {
		return ""
	}
	return replyText(reply)
}

// nameChanged signals that the named clients have changed, so that an agent sends its next client report soon.
func (s *Server) nameChanged() {
	select {
	case s.renamed <- struct{}{}:
	default:
	}
}

// reportClients keeps sending an agent's named clients to its node until the agent stops. An agent without named
// clients sends nothing.
func (r *agentRole) reportClients() {
	s := r.server
	var reported map[string]userClients // of the last round, whose logins also carry a user's final, empty report
	var due <-chan time.Time
	for number := uint64(1); ; number++ {
		select {
		case <-s.draining.Done():
			return
		case <-s.renamed:
		case <-due:
		}
		named := s.namedClients()
		for user, clients := range named {
			r.report(number, clients)
			if clients.via != nil {
				delete(reported, user)
			}
		}
		for _, gone := range reported {
			r.report(number, userClients{via: gone.via})
		}
		reported, due = named, nil
		if len(named) > 0 {
			due = time.After(jitter.Around(reportInterval))
		}
		select {
		case <-s.draining.Done():
		case <-time.After(reportPause):
		}
	}
}

// report sends one ACL user's named clients to the agent's node, if the nodes accept that user.
func (r *agentRole) report(number uint64, clients userClients) {
	if clients.via == nil || !clients.via.LoggedIn() {
		return
	}
	report := agentproto.Report{Secret: []byte(r.reportSecret), Number: number, Port: uint64(r.server.cfg.Port), Lines: []byte(clients.lines)}
	// No client waits for a report, so it gets the full timeout of a command. A timeout closes the connection, and a short
	// one would make every agent of a slow node reconnect for each report.
	clients.via.Call(r.server.draining, serverCall(agentproto.Args(agentproto.NameReport, report.Encode())))
}

var errTooManyReports = fsm.NewError("ERR", "this user's agents have too many named clients")

// agentReport handles AGENT REPORT, which stores an agent's named clients at its node, or logs the denial
// that ReportDeniedCall has sent: see agentproto.Report.
func agentReport(c *conn, message []byte) ([]byte, error) {
	m, err := agentproto.DecodeReport(message, maxRefusedArgs)
	if err != nil || len(m.Lines) > maxListBytes {
		return nil, errAgentMessage
	}
	if m.Number == 0 {
		c.agent.noteDenial(c.db, m.Denial)
		return nil, nil
	}
	user := c.login.user.Name
	r := clientReport{source: agentName(m.Secret) + " " + user, number: m.Number, user: user, received: time.Now()}
	r.lines = remoteLines(string(m.Lines), "agent:"+net.JoinHostPort(c.clientHost(), fmt.Sprint(m.Port)))
	if !c.server.reports.put(r) {
		c.server.limitedLog.Warn("CLIENT LIST omits the clients of an agent", "client", c.address(), "user", r.user, "reason", errTooManyReports)
		return nil, errTooManyReports
	}
	return nil, nil
}

// agentClients handles AGENT CLIENTS. It answers with the named clients of all nodes and of all other agents. The
// message is the asking agent's secret.
func agentClients(c *conn, message []byte) ([]byte, error) {
	asker, err := agentproto.DecodeIdentity(message)
	if err != nil {
		return nil, errAgentMessage
	}
	if err := c.checkACL(c.server.table.byFullName([]byte("client|list")), clientListLine); err != nil {
		return nil, err
	}
	return []byte(c.server.gatherClients(c.ctx, agentName(asker.Secret), c.listedUser())), nil
}

// remoteKind returns the client type, "pubsub" or "normal", of a CLIENT LIST line from another process.
func remoteKind(line string) string {
	if strings.Contains(remoteField(line, "flags"), "P") {
		return "pubsub"
	}
	return "normal"
}

// remoteField returns the value of a field in a line from remoteLines.
func remoteField(line, name string) string {
	_, rest, _ := strings.Cut(line, " "+name+"=")
	value, _, _ := strings.Cut(rest, " ")
	return value
}
