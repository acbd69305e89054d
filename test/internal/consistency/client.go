// Package consistency has workloads for a cluster that is being broken. Each workload is something
// that clients do, and a check of all answers that they got. The answers must be those of a store
// that does one thing at a time, loses nothing and does nothing twice.
//
//   - workload.go: the list of workloads. Begin there.
//   - registers.go, counters.go, sets.go, lists.go, sessions.go, queues.go, pipelines.go, waiting.go,
//     logins.go, touches.go, bursts*.go: one workload each
//   - serial.go: the check for strict serializability of lists
//   - order.go: the check that bursts take effect once and in the order of their connections
//   - client.go: a client, and its connection to a node
//   - agents.go: which errors clients of agents may see
//
// Two tests use them: test/chaos with real processes, test/sim in virtual time. To add a workload,
// implement Workload and add it to Workloads.
package consistency

import (
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"holdfast/test/internal/history"
)

// Outcome is what a client knows about its command.
type Outcome = history.Outcome

const Done, Refused, Unknown = history.Done, history.Refused, history.Unknown

// Conn connects a client to one node. A reply is nil, an int64, a string, or a list of replies.
type Conn interface {
	// Run runs one command, or several in a pipeline, or in a transaction if multi is set. If the
	// outcome is Done, it returns a reply for each. It sets the client's Call and End. It reports an
	// answer that no client should get as a finding.
	//
	// In a pipeline some commands may not have run. Refused takes the place of their replies.
	Run(c *Client, multi bool, commands ...[]string) ([]any, Outcome)
	Close()
}

// Book is shared by all clients of a cluster. They may use it at the same time.
type Book struct {
	Start time.Time
	Seed  uint64
	// Skew is how early or late a key may expire. One leader's clock sets a deadline, and another
	// leader's clock may decide when it has passed. Skew is used when the answers are checked.
	Skew time.Duration
	// Find is called with each broken guarantee.
	Find func(format string, args ...any)
	// Asked counts all commands. Open counts those with an unknown outcome.
	Asked, Open atomic.Int64

	numbers atomic.Int64
	service service
}

// At converts a time to microseconds since the start.
func (b *Book) At(t time.Time) int64 { return t.Sub(b.Start).Microseconds() }

// Client sends one command at a time to one node.
type Client struct {
	*Book
	Node string // name of the node
	Name string // name of the client
	ID   int64  // the client's number; a new one after each Unknown, because that command may still run

	Call, End int64 // of the last command, in microseconds since the start

	conn   Conn
	dice   *rand.Rand
	napped bool // it has just been silent for a while; then it reads if it can
}

// NewClient returns a new client. Its random choices depend on the seed and on its number.
func (b *Book) NewClient(node string, conn Conn) *Client {
	id := b.numbers.Add(1)
	return &Client{Book: b, Node: node, Name: fmt.Sprint(id), ID: id, conn: conn, dice: rand.New(rand.NewPCG(b.Seed, 1000+uint64(id)))}
}

// Do runs a command.
func (c *Client) Do(args ...string) (any, Outcome) {
	replies, out := c.run(false, args)
	if out != Done {
		return nil, out
	}
	return replies[0], Done
}

// transaction runs commands in one MULTI and returns their replies.
func (c *Client) transaction(commands ...[]string) ([]any, Outcome) {
	return c.run(true, commands...)
}

func (c *Client) run(multi bool, commands ...[]string) ([]any, Outcome) {
	replies, out := c.conn.Run(c, multi, commands...)
	if out == Unknown {
		c.Open.Add(1)
		c.ID = c.numbers.Add(1)
	}
	return replies, out
}

// mustTime is how long a command may be without an answer when nothing is broken.
const mustTime = 30 * time.Second

// Must runs a command until it has an answer. Nothing may be broken.
func (c *Client) Must(args ...string) (any, error) {
	for deadline := time.Now().Add(mustTime); ; {
		reply, out := c.Do(args...)
		if out == Done {
			return reply, nil
		}
		if time.Now().After(deadline) {
			return nil, fmt.Errorf("%q has no answer within %v although everything is repaired", args, mustTime)
		}
	}
}

// Close ends the client's connection.
func (c *Client) Close() { c.conn.Close() }

// list converts a reply that is an array of strings.
func list(reply any) []string {
	elements, _ := reply.([]any)
	texts := make([]string, len(elements))
	for i, element := range elements {
		texts[i], _ = element.(string)
	}
	return texts
}
