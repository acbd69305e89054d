package resp

import (
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm"
)

// noteSource records the message of AGENT OPEN. In it, an agent that takes part in a migration names the Redis that it
// migrates from, followed by "#" and a name for its own process.
func noteSource(c *conn, message []byte) {
	source := string(message)
	// A space or an unprintable character would corrupt the line-based reply of MIGRATION AGENTS.
	breaksLine := func(r rune) bool { return r <= ' ' || r > '~' }
	if source != "" && len(source) <= maxMigrationBytes && !strings.ContainsFunc(source, breaksLine) {
		c.agent.migratesFrom.Store(&source)
	}
}

// migrationAgents handles MIGRATION AGENTS. It answers with a line for the agents of each host: the source that they
// migrate from or "-", the host, and their client name if they have one.
func migrationAgents(c *conn, _ [][]byte) (fsm.Reply, error) {
	return c.gatherLines(encodeQuestion(askAgents)), nil
}

// migrationClients handles MIGRATION CLIENTS. It answers like migrationAgents, but each source is followed by the name
// of the agent's process. It adds a line with "direct", the address and the command for each client whose last command
// used keys without an agent. Holdfast's tools, which send CLIENT NO-TOUCH, are left out.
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
