package sim

import (
	"bufio"
	"fmt"
	"strings"
	"sync"
	"time"

	"holdfast/internal/delivery"
)

// topic is one way in which messages get from a publisher to subscribers.
type topic struct {
	name    string
	publish []string   // the commands that publish a message, which replaces the %
	listens [][]string // the ways to subscribe, each a list of commands; a % is replaced by the client's id

	// invalidates is set if the messages are invalidations. These may be repeated, and one of all keys stands for any.
	invalidates bool
}

func topics() []topic {
	return []topic{
		{name: "plain", publish: []string{"PUBLISH plain %"}, listens: [][]string{{"SUBSCRIBE plain"}, {"PSUBSCRIBE pl?in"}}},
		{name: "shard", publish: []string{"MULTI", "SPUBLISH shard %", "EXEC"}, listens: [][]string{{"SSUBSCRIBE shard"}}},
		{name: "script", publish: []string{"EVAL redis.call('PUBLISH','script',ARGV[1]) 0 %"}, listens: [][]string{{"SUBSCRIBE script"}}},
		{name: "event", publish: []string{"HSET event:% field 1"}, listens: [][]string{{"SUBSCRIBE __keyevent@0__:hset"}}},
		{name: "cached", publish: []string{"SET cached:% 1"}, invalidates: true, listens: [][]string{
			{"HELLO 3", "CLIENT TRACKING ON BCAST PREFIX cached:"},
			{"CLIENT ID", "CLIENT TRACKING ON REDIRECT % BCAST PREFIX cached:", "SUBSCRIBE __redis__:invalidate"},
		}},
	}
}

// venue is a client port at which messages are published and received.
type venue struct {
	name string
	dial func() *respClient // returns a client that is logged in, or nil
}

// audience publishes and subscribes at client ports, and accounts for every message.
type audience struct {
	*world
	topics  []topic
	ledgers map[string]*delivery.Ledger

	publishers, subscribers crowd

	mu           sync.Mutex
	open         map[*respClient]bool // the connections of subscribers
	confirmed    int                  // how many of them have their confirmation
	disconnected map[string]int       // how often a confirmed subscriber has lost its connection, by venue
	failed       map[string]int       // how often publishing has failed, by venue
}

func (w *world) newAudience(topics []topic) *audience {
	a := &audience{world: w, topics: topics, ledgers: map[string]*delivery.Ledger{},
		open: map[*respClient]bool{}, disconnected: map[string]int{}, failed: map[string]int{}}
	for _, t := range topics {
		a.ledgers[t.name] = &delivery.Ledger{}
	}
	return a
}

func (a *audience) locked(do func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	do()
}

// publisher sends the messages of one topic at one venue. One goroutine at a time uses it.
type publisher struct {
	audience *audience
	venue    venue
	topic    topic
	conn     *respClient // nil unless it is open
	broken   int         // how many of its connections have failed; order holds only within one, so each has its own name
}

// publish sends count messages in a pipeline, each followed by padding, and reports whether all were acknowledged.
func (p *publisher) publish(count int, padding string) (ok bool) {
	if p.conn == nil {
		p.conn = p.venue.dial()
	}
	ok = p.conn != nil && p.pipeline(count, padding)
	if !ok {
		if p.conn != nil {
			p.broken++
		}
		p.close()
		p.audience.locked(func() { p.audience.failed[p.venue.name]++ })
	}
	return ok
}

func (p *publisher) pipeline(count int, padding string) (ok bool) {
	ledger := p.audience.ledgers[p.topic.name]
	messages := make([]delivery.Message, count)
	for i := range messages {
		messages[i] = ledger.Next(fmt.Sprint(p.venue.name, "/", p.broken))
		for _, command := range p.topic.publish {
			words := strings.Fields(strings.Replace(command, "%", messages[i].String(), 1))
			if padding != "" {
				words[len(words)-1] += " " + padding
			}
			p.conn.AddWords(words...)
		}
	}
	p.conn.Flush() // the replies tell
	for _, m := range messages {
		for range p.topic.publish {
			p.conn.nc.SetReadDeadline(time.Now().Add(3 * deadline))
			if reply, err := p.conn.Receive(); err != nil || strings.Contains("\n"+string(reply), "\n-") {
				return false
			}
		}
		ledger.Acknowledge(m)
	}
	return true
}

func (p *publisher) close() {
	if p.conn != nil {
		p.conn.close()
		p.conn = nil
	}
}

// publishAt publishes on every topic at a venue, with a pause between messages, until publishers is stopped.
func (a *audience) publishAt(v venue, pause time.Duration) {
	for _, t := range a.topics {
		p := &publisher{audience: a, venue: v, topic: t}
		a.publishers.running.Go(func() {
			defer p.close()
			for ; !a.publishers.stopped.Load(); time.Sleep(pause) {
				p.publish(1, "")
			}
		})
	}
}

// subscribeAt subscribes in every way at a venue, and again after each disconnection. It returns the number of subscribers.
func (a *audience) subscribeAt(v venue) (count int) {
	for _, t := range a.topics {
		for _, commands := range t.listens {
			count++
			a.subscribers.repeat(100*time.Millisecond, func() { a.listen(v, t, commands) })
		}
	}
	return count
}

// listen receives messages on one connection until that breaks.
func (a *audience) listen(v venue, t topic, commands []string) {
	conn := v.dial()
	if conn == nil {
		return
	}
	defer conn.close()
	a.locked(func() { a.open[conn] = true })
	defer a.locked(func() { delete(a.open, conn) })
	c := &cachingClient{respClient: conn, lines: bufio.NewReader(conn.nc)}
	if a.subscribers.stopped.Load() || !confirm(c, commands) {
		return
	}
	name := fmt.Sprint(commands[len(commands)-1], " at ", v.name)
	s := a.ledgers[t.name].Subscribe(name)
	a.locked(func() { a.confirmed++ })
	for {
		_, words, err := c.next()
		if err != nil {
			break
		}
		if !receive(s, words) && t.invalidates {
			s.End()
			s = a.ledgers[t.name].Subscribe(name)
		}
	}
	s.End()
	a.Note("%s has lost its connection", name)
	a.locked(func() {
		a.confirmed--
		a.disconnected[v.name]++
	})
}

// confirm sends the commands that subscribe, and reports whether each has succeeded.
func confirm(c *cachingClient, commands []string) bool {
	c.nc.SetReadDeadline(time.Now().Add(3 * deadline))
	defer c.nc.SetReadDeadline(time.Time{})
	previous := ""
	for _, command := range commands {
		c.send(strings.Fields(strings.Replace(command, "%", previous, 1))...)
		_, words, err := c.next()
		if err != nil || len(words) == 0 {
			return false
		}
		previous = words[0]
	}
	return true
}

// receive records the messages in the words of a push, and reports whether there were any.
func receive(s *delivery.Subscription, words []string) (found bool) {
	for _, word := range words {
		word, _, _ = strings.Cut(word, " ")
		if m, err := delivery.Parse(word[strings.LastIndex(word, ":")+1:]); err == nil {
			s.Receive(m)
			found = true
		}
	}
	return found
}

// deliveryTime is how long after its acknowledgement a message may arrive, or its subscriber be disconnected. The longest
// wait is that of an agent that reaches no node.
const deliveryTime = 12 * time.Second

// check finds the messages that were lost, duplicated or reordered. Nothing may be published meanwhile.
func (a *audience) check() {
	begun := time.Now()
	for _, t := range a.topics {
		for !a.ledgers[t.name].IsSettled() && time.Since(begun) < deliveryTime {
			time.Sleep(50 * time.Millisecond)
		}
		for _, v := range a.ledgers[t.name].Violations() {
			if v.Kind == delivery.Lost || !t.invalidates {
				a.find("%v", v)
			}
		}
	}
}

// finish stops the clients, and checks the messages.
func (a *audience) finish() {
	a.publishers.stop()
	a.check()
	a.subscribers.stopped.Store(true)
	a.locked(func() {
		for conn := range a.open {
			conn.close()
		}
	})
	a.subscribers.stop()
	for name, ledger := range a.ledgers {
		if ledger.Received() == 0 {
			a.find("nobody has received a message of the topic %s", name)
		}
	}
}

// observeMessages publishes and subscribes at the port of every node, until the result's finish is called.
func (w *world) observeMessages() *audience {
	a := w.newAudience(topics()[:1])
	for _, h := range w.hosts {
		v := venue{h.name, func() *respClient {
			if conn := (&portConn{world: w, find: h.port}); conn.connect() {
				return &respClient{conn.resp, conn.nc}
			}
			return nil
		}}
		a.subscribeAt(v)
		a.publishAt(v, 150*time.Millisecond)
	}
	return a
}
