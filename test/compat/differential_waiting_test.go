//go:build long

package compat

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// Clients of all nodes and of an agent send random commands, one after the other. Many of them wait until another client
// gives them something. All get the same as from a real Redis, and the same clients go on waiting.
func TestDifferentialWaiting(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	agent := suite.StartAgent(t, c, 3)
	d := &waitingRounds{t: t, ours: append(c.Addrs(), agent.Addr), redis: suite.StartRedis(t).Addr, seed: *differentialSeed}
	if d.seed == 0 {
		d.seed = need.Seed(t)
	}
	t.Logf("-differential-seed %d", d.seed)
	for end := d.seed + uint64(max(1, *differentialRounds/4)); d.seed < end; d.seed++ {
		d.round()
		suite.Agree(t, c)
	}
	t.Logf("%d commands, %d of them waited", d.commands, d.waited)
}

type waitingRounds struct {
	t                *testing.T
	ours             []string // addresses
	redis            string
	seed             uint64
	commands, waited int

	random  *rand.Rand
	clients []*waitingClient
	control []*harness.Conn // of each of our servers
	oracle  *harness.Conn   // of Redis
	entries int             // that were added to streams
	history []string
}

// waitingClient has a connection to one of our servers, and one to Redis.
type waitingClient struct {
	name        string
	ours, redis *harness.Conn
	id          string // of its connection to Redis
	command     []string
	waits       bool
	answer      chan any // gets the reply of Redis
	inKeyspace  bool     // it waits for something that it takes away, so the keyspace knows it
}

const waitingClients = 8

func (d *waitingRounds) round() {
	d.random, d.clients, d.control, d.history, d.entries = rand.New(rand.NewPCG(d.seed, 0)), nil, nil, nil, 0
	dial := func(address string) *harness.Conn {
		c, err := harness.Dial(address)
		if err != nil {
			d.t.Fatal(err)
		}
		c.SetDeadline(time.Now().Add(5 * time.Minute)) // for the whole round
		return c
	}
	d.oracle = dial(d.redis)
	defer d.oracle.Close()
	for _, address := range d.ours {
		d.control = append(d.control, dial(address))
		defer d.control[len(d.control)-1].Close()
	}
	d.do(d.oracle, "FLUSHALL")
	d.do(d.control[0], "FLUSHALL")
	for i := range waitingClients {
		c := &waitingClient{name: fmt.Sprint("client ", i), ours: dial(d.ours[i%len(d.ours)]), redis: dial(d.redis)}
		defer c.ours.Close()
		defer c.redis.Close()
		if d.seed%2 == 0 {
			d.do(c.ours, "HELLO", "3")
			d.do(c.redis, "HELLO", "3")
		}
		c.id = fmt.Sprint(d.do(c.redis, "CLIENT", "ID"))
		d.clients = append(d.clients, c)
	}
	for range 300 {
		c := d.clients[d.random.IntN(len(d.clients))]
		if c.waits {
			if d.random.IntN(3) == 0 {
				d.unblock(c)
			}
			continue
		}
		c.command = d.next()
		d.history = append(d.history, fmt.Sprintf("%s: %q", c.name, c.command))
		for _, conn := range []*harness.Conn{c.redis, c.ours} {
			if err := conn.Send(c.command...); err != nil {
				d.t.Fatal(err)
			}
		}
		c.answer = make(chan any, 1)
		go func() { c.answer <- receive(c.redis) }()
		d.commands++
		c.waits = true
		c.inKeyspace = c.command[0] != "XREAD"
		d.settle(c)
	}
	for _, c := range d.clients {
		if c.waits {
			d.unblock(c)
		}
	}
	for _, key := range waitingKeys {
		for _, show := range [][]string{{"LRANGE", key, "0", "-1"}, {"ZRANGE", key, "0", "-1", "WITHSCORES"}, {"XRANGE", key, "-", "+"}, {"XPENDING", key, "g"}} {
			d.compare(show, d.do(d.control[0], show...), d.do(d.oracle, show...))
		}
	}
}

// do returns an error reply as a value.
func (d *waitingRounds) do(c *harness.Conn, args ...string) any {
	reply, err := c.Do(args...)
	if refusal, ok := err.(harness.Error); ok {
		return refusal
	}
	if err != nil {
		d.fail("%q: %v", args, err)
	}
	return reply
}

// settle takes the replies of all clients that have one, and waits until the others wait at our servers, too. It begins
// with the client that acted last: until Redis has run its command, it lists those as blocked that the command will serve.
func (d *waitingRounds) settle(last *waitingClient) {
	waiting, inKeyspace := 0, 0
	at := slices.Index(d.clients, last)
	for _, c := range slices.Concat(d.clients[at:], d.clients[:at]) {
		if !c.waits {
			continue
		}
		want := d.answerOfRedis(c)
		if c.waits {
			if waiting++; c.inKeyspace {
				inKeyspace++
			}
			continue
		}
		c.ours.SetReadDeadline(time.Now().Add(30 * time.Second))
		d.compare(c.command, receive(c.ours), want)
	}
	d.waited += waiting
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(time.Millisecond) {
		blocked, known := 0, true
		for i, c := range d.control {
			info := fmt.Sprint(d.do(c, "INFO", "clients", "raft"))
			blocked += field(info, "blocked_clients")
			known = known && (i == len(d.control)-1 || field(info, "raft_waiting_clients") == inKeyspace)
		}
		if blocked == waiting && known {
			return
		}
		if time.Now().After(deadline) {
			for _, c := range d.clients {
				if c.waits {
					c.ours.SetReadDeadline(time.Now().Add(time.Millisecond))
					d.t.Logf("%s waits at redis-server, here it has %v", c.name, receive(c.ours))
				}
			}
			d.fail("%d clients wait, %d at redis-server; all of those for elements are known: %v", blocked, waiting, known)
		}
	}
}

// answerOfRedis returns what a client gets, or notes that it waits.
func (d *waitingRounds) answerOfRedis(c *waitingClient) any {
	for range 10_000 {
		blocked := isBlocked(fmt.Sprint(d.do(d.oracle, "CLIENT", "LIST")), c.id)
		select {
		case answer := <-c.answer:
			c.waits = false
			return answer
		case <-time.After(time.Millisecond):
			if blocked {
				return nil
			}
		}
	}
	d.fail("%s has no answer from redis-server, and does not wait there", c.name)
	return nil
}

func isBlocked(list, id string) bool {
	for _, line := range strings.Split(list, "\n") {
		if strings.HasPrefix(line, "id="+id+" ") {
			return strings.Contains(line, " flags=b ")
		}
	}
	return false
}

func field(info, name string) int {
	_, rest, _ := strings.Cut(info, name+":")
	digits, _, _ := strings.Cut(rest, "\r")
	n, _ := strconv.Atoi(digits)
	return n
}

// receive returns an error as a value.
func receive(c *harness.Conn) any {
	reply, err := c.Receive()
	if err != nil {
		return err
	}
	return reply
}

func (d *waitingRounds) unblock(c *waitingClient) {
	how := []string{"TIMEOUT", "ERROR"}[d.random.IntN(2)]
	d.history = append(d.history, "CLIENT UNBLOCK "+c.name+" "+how)
	d.do(d.oracle, "CLIENT", "UNBLOCK", c.id, how)
	for i, address := range d.ours {
		if c.ours.RemoteAddr().String() != address {
			continue
		}
		for _, line := range strings.Split(fmt.Sprint(d.do(d.control[i], "CLIENT", "LIST")), "\n") {
			if strings.Contains(line, " addr="+c.ours.LocalAddr().String()+" ") {
				id, _, _ := strings.Cut(strings.TrimPrefix(line, "id="), " ")
				if n := d.do(d.control[i], "CLIENT", "UNBLOCK", id, how); n != int64(1) {
					d.fail("CLIENT UNBLOCK of %s, which waits: %v", c.name, n)
				}
			}
		}
	}
	d.settle(c)
}

func (d *waitingRounds) compare(command []string, got, want any) {
	d.t.Helper()
	if !reflect.DeepEqual(got, want) {
		d.fail("%q\n got %v\nwant %v", command, got, want)
	}
}

func (d *waitingRounds) fail(format string, args ...any) {
	d.t.Helper()
	d.t.Fatalf("-differential-seed %d: %s\nafter\n%s", d.seed, fmt.Sprintf(format, args...), strings.Join(d.history[max(0, len(d.history)-60):], "\n"))
}

var waitingKeys = []string{"a", "b", "c"}

// next returns a random command. Times are long, so that none runs out. SORT with STORE is not among them: Redis does not
// give away elements that replace another value.
func (d *waitingRounds) next() []string {
	pick := func(from ...string) string { return from[d.random.IntN(len(from))] }
	key := func() string { return pick(waitingKeys...) }
	side := func() string { return pick("LEFT", "RIGHT") }
	time := func() string { return pick("0", "0", "1000000") }
	number := func() string { return strconv.Itoa(1 + d.random.IntN(3)) }
	entry := func(key string) []string {
		d.entries++
		return []string{"XADD", key, strconv.Itoa(d.entries), "n", strconv.Itoa(d.entries)}
	}
	d.entries++
	value := strconv.Itoa(d.entries)
	switch d.random.IntN(33) {
	case 0, 1:
		return []string{"BLPOP", key(), key(), time()}
	case 2, 3:
		return []string{"BRPOP", key(), time()}
	case 4, 5:
		return []string{"BLMOVE", key(), key(), side(), side(), time()}
	case 6:
		return []string{"BRPOPLPUSH", key(), key(), time()}
	case 7, 8:
		return []string{"BLMPOP", time(), "2", key(), key(), side(), "COUNT", number()}
	case 9, 10:
		return []string{pick("BZPOPMIN", "BZPOPMAX"), key(), key(), time()}
	case 11:
		return []string{"BZMPOP", time(), "2", key(), key(), pick("MIN", "MAX"), "COUNT", number()}
	case 12, 13:
		return []string{"XREAD", "BLOCK", time(), "STREAMS", key(), pick("$", "$", "0")}
	case 14, 15:
		return []string{"XREADGROUP", "GROUP", "g", pick("alice", "bob"), "COUNT", number(), "BLOCK", time(), "STREAMS", key(), ">"}
	case 16, 17:
		return []string{"RPUSH", key(), value}
	case 18:
		return []string{"LPUSH", key(), value, value + "b", value + "c", value + "d"}
	case 19, 20:
		return []string{"ZADD", key(), number(), value}
	case 21:
		return []string{"ZADD", key(), number(), value, number(), value + "b", number(), value + "c"}
	case 22, 23, 24:
		return entry(key())
	case 25, 26:
		return []string{"XGROUP", "CREATE", key(), "g", "$", "MKSTREAM"}
	case 27:
		return []string{"DEL", key()}
	case 28:
		return []string{"RENAME", key(), key()}
	case 29:
		return []string{"COPY", key(), key(), "REPLACE"}
	case 30:
		return []string{"EVAL", "redis.call('RPUSH', KEYS[1], 'x', 'y') return redis.call('RPUSH', KEYS[2], 'z')", "2", key(), key()}
	case 31:
		return []string{"LMOVE", key(), key(), side(), side()}
	}
	return []string{"SET", key(), value}
}
