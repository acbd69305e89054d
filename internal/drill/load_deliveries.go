package drill

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"holdfast/internal/delivery"
)

// deliveries is the part of a Load that accounts for pub/sub messages and for the jobs of a queue. Each address has a
// sender of both, a subscriber and a blocked worker. Their waits are not measured, because they wait by design.
type deliveries struct {
	load     *Load
	messages delivery.Ledger
	jobs     delivery.Queue

	senders   []*sender
	receivers sync.WaitGroup
	stop      chan struct{} // closed when the receivers must end, which is after the senders
}

const (
	sendInterval = 50 * time.Millisecond
	workerWait   = "0.5" // the timeout of BLPOP, in seconds

	// settleTime is how long the last messages may take to arrive, or their subscribers to be disconnected.
	settleTime = 15 * time.Second
)

func (l *Load) startDeliveries() *deliveries {
	d := &deliveries{load: l, stop: make(chan struct{})}
	for i, t := range l.targets {
		name := fmt.Sprint("sender", i)
		s := &sender{deliveries: d, client: &client{load: l, target: t, name: name}}
		d.senders = append(d.senders, s)
		l.done.Go(s.run)
		d.receivers.Go(func() { d.subscribe(t) })
		d.receivers.Go(func() { d.work(t) })
	}
	return d
}

func (d *deliveries) channel() string { return d.load.options.Prefix + "messages" }
func (d *deliveries) queue() string   { return d.load.options.Prefix + "jobs" }

// TryDeliveries sends each command that Options.Deliveries needs, and returns the first error. It leaves conn subscribed.
func TryDeliveries(conn Conn, prefix string) error {
	d := deliveries{load: &Load{options: Options{Prefix: prefix}}}
	for _, args := range [][]string{
		{"LRANGE", d.queue(), "0", "-1"}, {"BLPOP", d.queue(), "0.001"}, {"RPUSH", d.queue(), "probe"}, {"DEL", d.queue()},
		{"PUBLISH", d.channel(), "probe"}, {"SUBSCRIBE", d.channel()},
	} {
		if _, err := conn.Do(args...); err != nil {
			return fmt.Errorf("%s: %w", args[0], err)
		}
	}
	return nil
}

// sender publishes messages and pushes jobs at one address.
type sender struct {
	*deliveries
	mu     sync.Mutex // lets Burst use the client
	client *client

	// Order holds only within one connection, so the messages of each have a publisher's name of their own.
	conn        Conn
	connections int
}

func (s *sender) run() {
	for !s.load.stopped() {
		s.send("")
		time.Sleep(sendInterval)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.client.close()
}

// send publishes one message and pushes one job, each followed by padding.
func (s *sender) send(padding string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn != s.client.conn {
		s.conn = s.client.conn
		s.connections++
	}
	m := s.messages.Next(fmt.Sprint(s.client.name, "/", s.connections))
	if _, outcome := s.client.doUnmeasured("PUBLISH", s.channel(), m.String()+padding); outcome == done {
		s.messages.Acknowledge(m)
	}
	job := s.jobs.Next(s.client.name)
	if _, outcome := s.client.doUnmeasured("RPUSH", s.queue(), job.String()+padding); outcome == done {
		s.jobs.Acknowledge(job)
	}
}

// Burst sends count messages and jobs of size bytes at each address, without a pause. It needs Options.Deliveries.
func (l *Load) Burst(count, size int) {
	padding := " " + strings.Repeat("x", size)
	var all sync.WaitGroup
	for _, s := range l.deliveries.senders {
		all.Go(func() {
			for range count {
				s.send(padding)
			}
		})
	}
	all.Wait()
}

// parseLast returns the message or job at the beginning of a reply's last element.
func parseLast(reply any) (m delivery.Message, ok bool) {
	elements, _ := reply.([]any)
	if len(elements) == 0 {
		return m, false
	}
	text, _ := elements[len(elements)-1].(string)
	text, _, _ = strings.Cut(text, " ")
	m, err := delivery.Parse(text)
	return m, err == nil
}

func (d *deliveries) stopped() bool {
	select {
	case <-d.stop:
		return true
	default:
		return false
	}
}

// work takes jobs until the load stops.
func (d *deliveries) work(t *target) {
	c := &client{load: d.load, target: t}
	defer c.close()
	for !d.load.stopped() {
		reply, outcome := c.doUnmeasured("BLPOP", d.queue(), workerWait)
		if job, ok := parseLast(reply); ok {
			d.jobs.Take(job)
		} else if outcome == unknown {
			d.jobs.Interrupt()
		}
	}
}

// subscribe receives messages, on a new connection whenever the store has closed one.
func (d *deliveries) subscribe(t *target) {
	for ; !d.stopped(); time.Sleep(10 * retryDelay) {
		if conn, err := d.load.options.Dial(t.addr); err == nil {
			d.receive(t, conn)
		}
	}
}

// receive subscribes on a connection, and records the messages until it breaks or stop is closed.
func (d *deliveries) receive(t *target, conn Conn) {
	ended := make(chan struct{})
	defer close(ended)
	go func() {
		select {
		case <-d.stop:
		case <-ended:
		}
		conn.Close()
	}()
	if _, err := conn.Do("SUBSCRIBE", d.channel()); err != nil {
		return
	}
	s := d.messages.Subscribe("the subscriber at " + t.addr)
	defer s.End()
	for {
		began := time.Now()
		reply, err := conn.(splitConn).Receive()
		if err != nil {
			if !d.stopped() && !t.isExempt(began) {
				d.load.note(func(f *Findings) { f.Disconnected++ }, "")
			}
			return
		}
		if m, ok := parseLast(reply); ok {
			s.Receive(m)
		}
	}
}

// finish waits for the last messages, records what has gone wrong with them, and ends the receivers. The senders must have
// ended.
func (d *deliveries) finish() {
	for begun := time.Now(); !d.messages.IsSettled() && time.Since(begun) < settleTime; {
		time.Sleep(retryDelay)
	}
	for _, v := range d.messages.Violations() {
		d.load.note(func(f *Findings) { f.BadMessages += len(v.Messages) }, "%v", v)
	}
	d.load.note(func(f *Findings) { f.Messages = d.messages.Received() }, "")
	close(d.stop)
	d.receivers.Wait()
}

// verifyJobs reads the jobs that are left in the queue, and records those that were lost or duplicated.
func (d *deliveries) verifyJobs(conn Conn) error {
	reply, err := conn.Do("LRANGE", d.queue(), "0", "-1")
	if err != nil {
		return err
	}
	var left []delivery.Message
	elements, _ := reply.([]any)
	for i := range elements {
		if job, ok := parseLast(elements[i : i+1]); ok {
			left = append(left, job)
		}
	}
	d.load.note(func(f *Findings) { f.Jobs = d.jobs.Taken() }, "")
	for _, v := range d.jobs.Violations(left) {
		d.load.note(func(f *Findings) { f.BadJobs += len(v.Messages) }, "%v", v)
	}
	return nil
}
