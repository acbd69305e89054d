package sim

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/test/internal/consistency"
)

// startClients starts a client of every workload on every host, and one at every agent. They run until stop is
// closed.
func (w *world) startClients(workloads []consistency.Workload, stop <-chan struct{}) *sync.WaitGroup {
	var running sync.WaitGroup
	for _, load := range workloads {
		var clients []*consistency.Client
		for _, h := range w.hosts {
			clients = append(clients, w.newClient(h))
		}
		for _, h := range w.agents {
			clients = append(clients, w.book.NewClient(h.name, h))
		}
		for _, c := range clients {
			running.Go(func() { c.Live(load, 40*time.Millisecond, stop) })
		}
	}
	return &running
}

func (w *world) newClient(h *host) *consistency.Client { return w.book.NewClient(h.name, h) }

// Run runs commands in the host's process. If the process dies meanwhile, the outcome is unknown.
func (h *host) Run(c *consistency.Client, multi bool, commands ...[]string) ([]any, consistency.Outcome) {
	p := h.alive()
	if p == nil {
		time.Sleep(20 * time.Millisecond)
		return nil, consistency.Refused
	}
	h.wait()
	replies, out, failure := runCommands(p.ctx, p.node.Load(), c, multi, commands)
	h.wait()
	c.End = c.At(time.Now())
	if p.dead.Load() {
		replies, out = nil, consistency.Unknown
	} else if failure == "" {
		c.Served()
	}
	h.world.asked(question{c.Call, c.End, c.Name, h.name, commands, replies, out})
	return replies, out
}

// store is a node or an agent.
type store interface {
	Read(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error)
	Write(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error)
	Await(ctx context.Context, number uint64, call fsm.Call) (fsm.Reply, error)
}

var lastWaiter atomic.Uint64

// runCommands runs them, and sets the client's Call and End. failure is the last error that was the reply to a command.
func runCommands(ctx context.Context, s store, c *consistency.Client, multi bool, commands [][]string) (values []any, out consistency.Outcome, failure string) {
	var requests []fsm.Request
	for _, args := range commands {
		row, err := fsm.Lookup(call(args).Args)
		requests = append(requests, fsm.Request{Calls: []fsm.Call{call(args)}, Read: err == nil && row.Flags&fsm.ReadOnly != 0})
	}
	if multi {
		transaction := fsm.Request{Multi: true}
		for _, r := range requests {
			transaction.Calls = append(transaction.Calls, r.Calls...)
		}
		requests = []fsm.Request{transaction}
	}
	c.Asked.Add(1)
	c.Call = c.At(time.Now())
	answers := pipeline(ctx, s, requests)
	c.End = c.At(time.Now())
	values = make([]any, len(answers))
	for i, answer := range answers {
		value, _ := parse(string(answer))
		if text, ok := value.(error); ok {
			failure = text.Error()
			switch code, _, _ := strings.Cut(failure, " "); {
			case code == "UNCERTAIN":
				return nil, consistency.Unknown, failure
			case code == "CLUSTERDOWN", consistency.Postponed(failure):
			default:
				c.Find("%s answers %q with %v", c.Node, commands, text)
			}
			value = consistency.Refused
		}
		values[i] = value
	}
	switch {
	case len(values) == 1 && values[0] == consistency.Refused:
		return nil, consistency.Refused, failure
	case multi:
		return values[0].([]any), consistency.Done, ""
	}
	return values, consistency.Done, failure
}

// pipeline runs requests as a connection does. An error is the reply to all commands that are left.
func pipeline(ctx context.Context, s store, requests []fsm.Request) (replies []fsm.Reply) {
	for len(replies) < len(requests) {
		left := requests[len(replies):]
		var some []fsm.Reply
		var err error
		first := left[0].Calls[0]
		if row, unknown := fsm.Lookup(first.Args); len(requests) == 1 && unknown == nil && row.MayWait(first.Args) {
			some = make([]fsm.Reply, 1)
			if some[0], err = s.Await(ctx, lastWaiter.Add(1), first); ctx.Err() != nil {
				err = outbox.ErrUncertain // the process is dead
			}
		} else if len(requests) == 1 && left[0].Read {
			some, err = s.Read(ctx, left[0].Calls, 1)
		} else {
			some, err = s.Write(ctx, left, 1<<20)
		}
		if err != nil {
			some = slices.Repeat([]fsm.Reply{fsm.ErrorReply(err)}, len(left))
		}
		replies = append(replies, some...)
	}
	return replies
}

// Close does nothing: these clients have no connections.
func (h *host) Close() {}

func call(args []string) fsm.Call {
	words := make([][]byte, len(args))
	for i, arg := range args {
		words[i] = []byte(arg)
	}
	return fsm.Call{Args: words}
}

// parse reads a reply: nil, an int64, a string, a list of them, or an error.
func parse(s string) (value any, rest string) {
	line, rest, _ := strings.Cut(s, "\r\n")
	switch line[0] {
	case ':':
		return integer(line[1:]), rest
	case '+', ',':
		return line[1:], rest
	case '-':
		return errors.New(line[1:]), rest
	}
	n := int(integer(line[1:]))
	switch {
	case n < 0:
		return nil, rest
	case line[0] == '$':
		return rest[:n], rest[n+2:]
	}
	if line[0] == '%' || line[0] == '&' || line[0] == '^' { // pairs
		n *= 2
	}
	list := make([]any, n)
	for i := range list {
		list[i], rest = parse(rest)
	}
	return list, rest
}

func integer(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}
