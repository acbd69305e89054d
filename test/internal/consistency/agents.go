package consistency

import (
	"strings"
	"sync"
	"time"
)

// service says in which spans of time a node answered a client quickly. Then there was a majority.
type service struct {
	mu    sync.Mutex
	spans map[int64]bool // by number: each has the length serviceSpan
}

const serviceSpan = 250 * time.Millisecond

// Served is called when a node has answered its own client: see CheckAgent.
func (c *Client) Served() {
	if c.End-c.Call > serviceSpan.Microseconds() {
		return
	}
	c.service.mu.Lock()
	defer c.service.mu.Unlock()
	if c.service.spans == nil {
		c.service.spans = map[int64]bool{}
	}
	c.service.spans[c.End/serviceSpan.Microseconds()] = true
}

// longest returns the longest time between two moments in which nodes served their clients without a pause.
func (s *service) longest(from, to int64) (longest time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	run := time.Duration(0)
	for span := from/serviceSpan.Microseconds() + 1; span < to/serviceSpan.Microseconds(); span++ {
		if run += serviceSpan; !s.spans[span] {
			run = 0
		}
		longest = max(longest, run)
	}
	return longest
}

// CheckAgent is called when an agent has answered a command with an error. That is right only if no node could serve
// clients for a long time. So it finds an agent that gives up before its timeout, or although nodes served their own
// clients meanwhile.
func (c *Client) CheckAgent(timeout time.Duration, command []string, said string) {
	const enough = 3 * time.Second // to find a node that serves
	waited := time.Duration(c.End-c.Call) * time.Microsecond
	since := max(c.Call, c.End-timeout.Microseconds()) // before that, a blocking command has waited for an element
	switch served := c.service.longest(since, c.End); {
	case strings.Contains(said, "disks are full"), Postponed(said), command[0] == "POLICY": // which all nodes have to know
	case waited < timeout*9/10:
		c.Find("%s gives up %q after %v: %s", c.Node, command, waited, said)
	case served >= enough:
		c.Find("%s gives up %q after %v, in which nodes served their clients for %v: %s", c.Node, command, waited, served, said)
	}
}
