package resp

import (
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm"
)

// noteSource takes the message of AGENT OPEN, in which an agent that takes part in a migration names its source, followed by
// "#" and a name for its process.
func noteSource(c *conn, message []byte) {
	source := string(message)
	breaksLine := func(r rune) bool { return r <= ' ' || r > '~' } // of answerAgents
	if source != "" && len(source) <= maxMigrationBytes && !strings.ContainsFunc(source, breaksLine) {
		c.agent.migratesFrom.Store(&source)
	}
}

// migrationAgents answers with a line for the agents of each host: their source or "-", the host, and their name if they have one.
func migrationAgents(c *conn, _ [][]byte) (fsm.Reply, error) {
	return c.gatherLines(encodeQuestion(askAgents)), nil
}

// migrationClients is migrationAgents with the names of the processes behind the sources. It adds a line with "direct", the address
// and the command for each client that last used keys without an agent. Tools are left out, which ask for CLIENT NO-TOUCH.
func migrationClients(c *conn, _ [][]byte) (fsm.Reply, error) {
	return c.gatherLines(encodeQuestion(askAgents, []byte("all"))), nil
}

func (c *conn) gatherLines(question []byte) fsm.Reply {
	var lines []string
	for _, answer := range c.server.node.Broadcast(c.ctx, question) {
		lines = slices.AppendSeq(lines, strings.Lines(string(answer)))
	}
	slices.Sort(lines)
	return fsm.BulkString(strings.Join(slices.Compact(lines), ""))
}

func answerAgents(s *Server, all bool) []byte {
	var lines []string
	for _, c := range s.clients.open() {
		info, last := c.profile.currentInfo(), c.profile.lastRow.Load()
		switch {
		case info.agent:
			lines = append(lines, fmt.Sprintf("%s %s %.100s\n", c.agent.sourceName(all), c.clientHost(), info.name))
		case all && !info.noTouch && last != nil && (last.Keys != fsm.KeySpec{} || last.full == "exec"):
			lines = append(lines, fmt.Sprintf("direct %s (%s)\n", c.nc.RemoteAddr(), last.full))
		}
	}
	slices.Sort(lines)
	return []byte(strings.Join(slices.Compact(lines), ""))
}

func (a *agentLink) sourceName(withProcess bool) string {
	from := a.migratesFrom.Load()
	if from == nil {
		return "-"
	}
	if withProcess {
		return *from
	}
	source, _, _ := strings.Cut(*from, "#")
	return source
}
