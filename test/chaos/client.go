//go:build linux

package chaos

import (
	"errors"
	"slices"
	"strings"
	"time"

	"holdfast/test/internal/consistency"
	"holdfast/test/kit/harness"
)

// connection connects a client to its node or agent. After a failure it is opened again.
type connection struct {
	arena *arena
	node  *harness.Node
	agent bool
	conn  *harness.Conn // nil if it is not open
}

func (a *arena) newClient(n *harness.Node) *consistency.Client {
	return a.book.NewClient(n.Name, &connection{arena: a, node: n, agent: slices.Contains(a.agents, n)})
}

// replyTimeout is longer than any node may take to answer, even a paused one.
const replyTimeout = 45 * time.Second

// Run sends all commands at once. A node may answer that the commands did not run, or that it does
// not know. Any other error reply is a finding.
func (c *connection) Run(client *consistency.Client, multi bool, commands ...[]string) ([]any, consistency.Outcome) {
	if c.conn == nil {
		conn, err := c.arena.servedBy(c.node).Dial()
		if err != nil {
			c.broke(err)
			time.Sleep(20 * time.Millisecond)
			return nil, consistency.Refused
		}
		c.conn = conn
	}
	sent := commands
	if multi {
		sent = append(append([][]string{{"MULTI"}}, commands...), []string{"EXEC"})
	}
	c.arena.book.Asked.Add(1)
	e := event{Client: client.ID, Node: c.node.Name}
	for _, args := range sent {
		e.Args = append(e.Args, args...)
	}
	c.conn.SetDeadline(time.Now().Add(replyTimeout))
	begun := time.Now()
	replies, err := c.conn.Pipeline(sent...)
	client.Call, client.End = client.At(begun), client.At(time.Now())
	e.Call, e.End = client.Call, client.End
	if err != nil {
		c.broke(err)
		c.Close()
	} else if e.Reply = replies[len(replies)-1]; !multi && len(commands) > 1 {
		return c.pipelineOutcome(client, commands, replies, e)
	}
	var out consistency.Outcome
	out, e.Error = c.outcome(sent, reason(replies, e.Reply), err)
	c.record(client, e, err)
	if out != consistency.Done || !multi {
		return replies, out
	}
	results, ok := e.Reply.([]any)
	if !ok || len(results) != len(commands) {
		c.arena.find("EXEC of %q: %v", commands, replies)
		return nil, consistency.Unknown
	}
	return results, consistency.Done
}

// reason returns the last reply. If that only says that a transaction was aborted, reason returns the first
// error, which says why.
func reason(replies []any, last any) any {
	if text, _ := last.(harness.Error); strings.HasPrefix(string(text), "EXECABORT") {
		for _, reply := range replies {
			if _, bad := reply.(harness.Error); bad {
				return reply
			}
		}
	}
	return last
}

// pipelineOutcome looks at each reply to a pipeline, and records the event.
func (c *connection) pipelineOutcome(client *consistency.Client, commands [][]string, replies []any, e event) ([]any, consistency.Outcome) {
	e.Reply = slices.Clone(replies)
	all := consistency.Done
	for i, reply := range replies {
		out, text := c.outcome(commands[i:i+1], reply, nil)
		if text != "" {
			e.Error = text
		}
		switch out {
		case consistency.Unknown:
			all = out
		case consistency.Refused:
			replies[i] = out
		}
	}
	c.record(client, e, nil)
	return replies, all
}

// record writes a command into the history. broken is set if its connection broke.
func (c *connection) record(client *consistency.Client, e event, broken error) {
	c.arena.record(e)
	switch {
	case broken != nil:
	case e.Error == "" && !c.agent:
		client.Served()
	case e.Error != "" && c.agent:
		client.CheckAgent(agentTimeout, e.Args, e.Error)
	}
}

// outcome says what the last reply, or an error instead of it, means for the commands. It also
// returns the text of the error.
func (c *connection) outcome(commands [][]string, last any, err error) (consistency.Outcome, string) {
	if err != nil {
		var timeout interface{ Timeout() bool }
		if errors.As(err, &timeout) && timeout.Timeout() {
			c.arena.find("%s does not answer %q within %v", c.node.Name, commands, replyTimeout)
		}
		return consistency.Unknown, err.Error()
	}
	answer, _ := last.(harness.Error)
	text := string(answer)
	switch {
	case text == "":
		return consistency.Done, ""
	case strings.HasPrefix(text, "UNCERTAIN"):
		return consistency.Unknown, text
	case !strings.HasPrefix(text, "CLUSTERDOWN") && !consistency.Postponed(text):
		c.arena.find("%s answers %q with %q", c.node.Name, commands, text)
	}
	return consistency.Refused, text
}

func (c *connection) Close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}
