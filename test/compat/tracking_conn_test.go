package compat

import (
	"bufio"
	"net"
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/conversation"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// What a connection can hear beside the name of a key.
const (
	allKeys        = "(all keys)"
	brokenRedirect = "(broken redirect)"
)

// hearingConn is a connection that sets invalidations apart from replies, in both versions of the protocol.
type hearingConn struct {
	net.Conn
	t     *testing.T
	in    *bufio.Reader
	id    string
	heard map[string]bool
}

func dialHearing(t *testing.T, address string) *hearingConn {
	nc, err := net.DialTimeout("tcp", address, wait.Timeout)
	if err != nil {
		t.Fatal(err)
	}
	c := &hearingConn{Conn: nc, t: t, in: bufio.NewReader(nc), heard: map[string]bool{}}
	c.id = c.do("CLIENT ID").Text
	return c
}

// pipelineOf splits commands that semicolons separate.
func pipelineOf(lines string) (commands [][]string) {
	for line := range strings.SplitSeq(lines, ";") {
		commands = append(commands, strings.Fields(line))
	}
	return commands
}

// do runs a pipeline, and returns its last reply.
func (c *hearingConn) do(lines string) conversation.Value { return c.run(pipelineOf(lines)) }

func (c *hearingConn) run(commands [][]string) (last conversation.Value) {
	c.send(commands)
	for range commands {
		last = c.reply()
	}
	return last
}

func (c *hearingConn) send(commands [][]string) {
	var out []byte
	for _, args := range commands {
		out = harness.AppendCommand(out, args...)
	}
	c.SetDeadline(time.Now().Add(wait.Timeout))
	if _, err := c.Write(out); err != nil {
		c.t.Fatal(err)
	}
}

func (c *hearingConn) reply() conversation.Value {
	for {
		v, err := conversation.Read(c.in)
		if err != nil {
			c.t.Fatal(err)
		}
		if noted := c.note(v); !noted {
			return v
		}
	}
}

// note reports whether a value is a message about tracking.
func (c *hearingConn) note(v conversation.Value) bool {
	if len(v.Items) < 2 {
		return false
	}
	switch kind, keys := v.Items[0].Text, v.Items[len(v.Items)-1]; {
	case kind == "tracking-redir-broken":
		c.heard[brokenRedirect] = true
	case kind != "invalidate" && kind != "message":
		return false
	case keys.Kind == '_':
		c.heard[allKeys] = true
	default:
		for _, key := range keys.Items {
			c.heard[key.Text] = true
		}
	}
	return true
}
