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
const (
	maxListBytes   = 1 << 20 // limits the CLIENT LIST lines of one node or agent; further clients are left out
	maxReportBytes = 8 << 20 // limits all agents' client reports at one node; ACL users share it through a userQuota

	reportInterval = time.Second            // time between an agent's client reports while no name changes
	reportPause    = 100 * time.Millisecond // minimum time between two client reports of an agent
	reportLifetime = 5 * time.Second        // a node drops a client report of this age, assuming that the agent is gone
	listTimeout    = time.Second            // how long an agent waits for its node in callAgentCommand
)

// clientReport has the named clients of one node or agent.
type clientReport struct {
	source string // the node's id, or the hash of the agent's secret
	number uint64 // sequence number of the report; after a failover two nodes may have a report of one agent, and the higher wins
	lines  string // the clients' lines for CLIENT LIST, as remoteLines has rewritten them

	user     string
	received time.Time
}

func (r clientReport) size() int64 { return int64(len(r.lines)) + 256 }

// clientReports has, at a node, the last report of each of its agents.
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

// namedClients returns the CLIENT LIST lines of this server's named clients, without the connections of agents. At an
// agent, via is the Upstream of one such client whose user the nodes accept, through which the lines can be reported;
// otherwise it is nil.
func (s *Server) namedClients() (lines string, via Upstream) {
	var b strings.Builder
	now := time.Now()
	for _, c := range s.clients.open() {
		info := c.profile.currentInfo()
		if info.name == "" || info.agent {
			continue
		}
		line := c.profile.describe(now) + "\n"
		if b.Len()+len(line) > maxListBytes {
			break
		}
		b.WriteString(line)
		if upstream, ok := info.store.(Upstream); ok && via == nil && upstream.LoggedIn() {
			via = upstream
		}
	}
	return b.String(), via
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
// agents. Each clientReport is encoded as source | number | lines.
func (s *Server) answerClients() []byte {
	own, _ := s.namedClients()
	self := s.placement.self
	var e wire.Encoder
	for _, r := range append(s.reports.list(), clientReport{source: self, lines: remoteLines(own, "node:"+self)}) {
		e.String(r.source)
		e.Uint(r.number)
		e.String(r.lines)
	}
	return e.Buf
}

// gatherClients asks all nodes for their named clients and those of their agents, and returns the CLIENT LIST lines.
// The parameter except is the clientReport.source of a node or agent to leave out.
func (s *Server) gatherClients(ctx context.Context, except string) string {
	newest := map[string]clientReport{}
	for _, answer := range s.node.Broadcast(ctx, encodeQuestion(askClients)) {
		for d := (wire.Decoder{Buf: answer}); d.Left() > 0 && d.Err == nil; {
			r := clientReport{source: d.String(), number: d.Uint(), lines: d.String()}
			if d.Err == nil && r.source != except && r.number >= newest[r.source].number {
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
	var via Upstream // the Upstream of the last report that had clients, which also carries the final, empty report
	var due <-chan time.Time
	for number := uint64(1); ; number++ {
		select {
		case <-s.draining.Done():
			return
		case <-s.renamed:
		case <-due:
		}
		lines, user := s.namedClients()
		if user != nil {
			via = user
		}
		if via != nil && via.LoggedIn() {
			report := agentproto.Report{Secret: []byte(r.reportSecret), Number: number, Port: uint64(s.cfg.Port), Lines: []byte(lines)}
			// No client waits for a report, so it gets the full timeout of a command. A timeout closes the connection,
			// and a short one would make every agent of a slow node reconnect for each report.
			via.Call(s.draining, serverCall(agentproto.Args(agentproto.NameReport, report.Encode())))
		}
		due = time.After(jitter.Around(reportInterval))
		if lines == "" {
			via, due = nil, nil
		}
		select {
		case <-s.draining.Done():
		case <-time.After(reportPause):
		}
	}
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
	r := clientReport{source: agentName(m.Secret), number: m.Number, user: c.login.user.Name, received: time.Now()}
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
	line := [][]byte{[]byte("CLIENT"), []byte("LIST")}
	if err := c.checkACL(c.server.table.byFullName([]byte("client|list")), line); err != nil {
		return nil, err
	}
	return []byte(c.server.gatherClients(c.ctx, agentName(asker.Secret))), nil
}

// remoteKind returns the client type, "pubsub" or "normal", of a CLIENT LIST line from another process.
func remoteKind(line string) string {
	_, flags, _ := strings.Cut(line, " flags=")
	flags, _, _ = strings.Cut(flags, " ")
	if strings.Contains(flags, "P") {
		return "pubsub"
	}
	return "normal"
}
