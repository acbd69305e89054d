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
)

// CLIENT LIST includes the named clients of other nodes and of agents, because queue libraries find their workers there.
// Each agent reports its own to its node, and a listing asks all nodes by broadcast. Earlier releases neither report nor
// answer, so their clients are missing, like those of a node that is down or slow.
const (
	maxListBytes   = 1 << 20 // of the lines of one node or agent; later clients are left out
	maxReportBytes = 8 << 20 // of the reports at one node, shared by users as in userQuota

	reportInterval = time.Second            // between an agent's reports while no name changes
	reportPause    = 100 * time.Millisecond // at least, between two reports
	reportLifetime = 5 * time.Second        // after which a node drops the report of an agent that is gone
	listTimeout    = time.Second            // for an agent's wait for a node
)

// clientReport has the named clients of one node or agent.
type clientReport struct {
	source string // the node's id, or the hash of the agent's secret
	number uint64 // rises with each report: after a failover, two nodes have one of the same agent
	lines  string // see remoteLines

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

// put replaces an agent's report. It returns false if the user has no room for it.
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

// namedClients returns the lines of the named clients, without the connections of agents. At an agent, via is the
// Upstream of one of them that the nodes let in, or nil.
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

// remoteLines turns lines of CLIENT LIST into those that another process shows. What CLIENT KILL, UNBLOCK and TRACKING select
// by would mean a different client there, so it is blanked, and the owner's id for the client is appended. Any user can pose
// as an agent, so no field of the input is trusted to occur only once.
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
					host = "?" // the path of a Unix socket may be a local client's address too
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

// answerClients answers askClients with { source | number | lines }.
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

// gatherClients returns the lines of all sources but one.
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

// callAgentCommand returns a node's answer to a subcommand of AGENT, or "". It travels inside AGENT CALL, so that a node
// which lacks it does not count an error.
func callAgentCommand(ctx context.Context, upstream Upstream, name string, message []byte) string {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	reply, err := upstream.Call(ctx, fsm.Call{Args: [][]byte{[]byte("AGENT"), []byte(name), message}})
	if err != nil {
		return ""
	}
	return replyText(reply)
}

// nameChanged makes an agent report soon.
func (s *Server) nameChanged() {
	select {
	case s.renamed <- struct{}{}:
	default:
	}
}

// reportClients keeps an agent's node informed until the agent stops. An agent without named clients sends nothing.
func (r *agentRole) reportClients() {
	s := r.server
	var via Upstream // of the last report that had clients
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
			e := encodeReport(r.reportSecret, number, s.cfg.Port, lines)
			callAgentCommand(s.background, via, "REPORT", e.Buf)
		}
		due = time.After(reportInterval)
		if lines == "" {
			via, due = nil, nil
		}
		select {
		case <-s.draining.Done():
		case <-time.After(reportPause):
		}
	}
}

func encodeReport(secret string, number uint64, port int, lines string) (e wire.Encoder) {
	e.String(secret)
	e.Uint(number)
	e.Uint(uint64(port))
	e.String(lines)
	return e
}

var errTooManyReports = fsm.NewError("ERR", "this user's agents have too many named clients")

// agentReport takes an agent's named clients. The message is
//
//	secret | number | the agent's port | lines of CLIENT LIST
//
// ReportDenial sends the number 0, and appends: is in a transaction | { argument }.
func agentReport(c *conn, message *wire.Decoder) ([]byte, error) {
	r := clientReport{source: agentName(message.Bytes()), number: message.Uint(), user: c.login.user.Name, received: time.Now()}
	port, lines := message.Uint(), message.Bytes()
	if message.Err != nil || len(lines) > maxListBytes {
		return nil, errAgentMessage
	}
	if r.number == 0 {
		return nil, c.agent.noteDenial(message)
	}
	r.lines = remoteLines(string(lines), "agent:"+net.JoinHostPort(c.clientHost(), fmt.Sprint(port)))
	if !c.server.reports.put(r) {
		c.server.limitedLog.Warn("CLIENT LIST omits the clients of an agent", "client", c.address(), "user", r.user, "reason", errTooManyReports)
		return nil, errTooManyReports
	}
	return nil, nil
}

// agentClients answers with the named clients of all nodes and other agents. The message is the agent's secret.
func agentClients(c *conn, message *wire.Decoder) ([]byte, error) {
	asker := agentName(message.Bytes())
	if message.Err != nil {
		return nil, errAgentMessage
	}
	line := [][]byte{[]byte("CLIENT"), []byte("LIST")}
	if err := c.checkACL(c.server.table.byFullName([]byte("client|list")), line); err != nil {
		return nil, err
	}
	return []byte(c.server.gatherClients(c.ctx, asker)), nil
}

// remoteKind is clientInfo.kind for a line of remoteLines.
func remoteKind(line string) string {
	_, flags, _ := strings.Cut(line, " flags=")
	flags, _, _ = strings.Cut(flags, " ")
	if strings.Contains(flags, "P") {
		return "pubsub"
	}
	return "normal"
}
