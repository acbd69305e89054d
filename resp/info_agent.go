package resp

import (
	"slices"
	"strings"
)

// dataStats are the fields of INFO's section Stats that describe the keys, so an agent takes them from its node. The
// other fields describe the agent's own clients.
var dataStats = []string{"expired_keys", "expired_subkeys", "expired_time_cap_reached_count", "evicted_keys", "keyspace_hits", "keyspace_misses"}

// nodeSections asks an agent's node for its part of some sections of INFO, and returns the lines by section name. The
// result is empty if no node answers, because showing only the agent's own part is better than an error.
func (c *conn) nodeSections(sections []section) map[string]string {
	args := [][]byte{[]byte("INFO")}
	for _, section := range sections {
		if section.node || section.name == "Stats" {
			args = append(args, []byte(section.name))
		}
	}
	if len(args) == 1 {
		return nil
	}
	reply, err := c.login.upstream().Call(c.waits.begin(forReply), c.callOf(args))
	c.waits.end(forReply)
	if err != nil {
		return nil
	}
	theirs := map[string]string{}
	for text := range strings.SplitSeq(strings.TrimSpace(replyText(reply)), "\r\n\r\n") {
		if title, lines, ok := strings.Cut(text, "\r\n"); ok {
			theirs[strings.TrimPrefix(title, "# ")] = lines + "\r\n"
		} else {
			theirs[strings.TrimPrefix(title, "# ")] = ""
		}
	}
	return theirs
}

// agentSection returns the lines of a section of INFO at an agent; theirs is the result of nodeSections. ok is false if
// the section comes entirely from the node, and the node has not answered.
func (c *conn) agentSection(section section, status *Status, theirs map[string]string) (lines string, ok bool) {
	lines, ok = theirs[section.name]
	switch {
	case section.name == "Memory":
		own := c.server.memory(status)
		return lines + infoLine("agent_used_memory", own.used) + infoLine("agent_used_memory_rss", own.rss), true
	case section.node:
		return lines, ok
	case section.name == "Stats":
		return pickStats(c.sectionLines(section, status), false) + pickStats(lines, true), true
	}
	return c.sectionLines(section, status), true
}

// pickStats returns the lines of INFO whose fields are in dataStats if data is true, and otherwise the remaining lines.
func pickStats(lines string, data bool) string {
	var b strings.Builder
	for line := range strings.Lines(lines) {
		if name, _, _ := strings.Cut(line, ":"); slices.Contains(dataStats, name) == data {
			b.WriteString(line)
		}
	}
	return b.String()
}
