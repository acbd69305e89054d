package drill

import (
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// Load is a set of running clients that send commands to a store and check the replies.
type Load struct {
	options    Options
	targets    []*target
	clients    []*client
	timeline   *Timeline
	deliveries *deliveries // nil without Options.Deliveries
	stop       chan struct{}
	once       sync.Once // lets Stop run only once
	done       sync.WaitGroup

	interval atomic.Int64 // pause between two rounds of a client's commands, in ns

	window atomic.Int64 // start of the current measurement in Unix ns; 0 if no measurement is running
	epoch  time.Time

	mu       sync.Mutex
	findings Findings
}

// Findings counts the clients' commands and the violated guarantees.
type Findings struct {
	Writes, Reads int // number of acknowledged writes and answered reads
	Unknown       int // writes whose outcome is unknown, such as those in flight to a node that went down
	Exempted      int // errors at nodes that were down, which are not violations
	Errors        int // number of errors at nodes that were not down; each is a violation
	Lost          int // acknowledged writes that are missing from the store
	Duplicated    int // increments that were applied more than once
	Stale         int // reads that returned a value older than an acknowledged write

	// The counts below need Options.Deliveries. They are complete after Load.Verify.
	Messages, Jobs int // number of messages that subscribers have got, and of jobs that workers have got
	BadMessages    int // acknowledged messages that a subscriber has missed silently, or has got twice or out of order
	BadJobs        int // acknowledged jobs that have vanished without a broken connection, or were handed out twice
	Disconnected   int // how often a subscriber of a node that was not down was disconnected, which is not a violation

	Details []string
}

// Bad reports whether any guarantee was violated.
func (f Findings) Bad() bool { return f.Errors+f.Lost+f.Duplicated+f.Stale+f.BadMessages+f.BadJobs > 0 }

func (f Findings) String() string {
	s := fmt.Sprintf("%d writes, %d reads, %d errors, %d lost, %d duplicated, %d stale (%d unknown and %d errors at nodes that were down)",
		f.Writes, f.Reads, f.Errors, f.Lost, f.Duplicated, f.Stale, f.Unknown, f.Exempted)
	if f.Messages+f.Jobs > 0 {
		s += fmt.Sprintf("; %d messages, %d of them bad, %d disconnections; %d jobs, %d of them bad",
			f.Messages, f.BadMessages, f.Disconnected, f.Jobs, f.BadJobs)
	}
	for _, d := range f.Details {
		s += "\n  " + d
	}
	return s
}

// Options configure a Load.
type Options struct {
	Clients  int           // number of clients per address
	Interval time.Duration // pause between two rounds of a client's commands
	Prefix   string        // prefix of all keys; choose a new prefix for each load
	Timeline *Timeline     // records the clients' replies and errors over time; may be nil

	// Dial opens a client's connection to an address.
	Dial func(addr string) (Conn, error)
	// NoDeadlines omits the TTL from the keys that are checked only at the end, for stores that cannot set a value and
	// its deadline in one command.
	NoDeadlines bool
	// TTL, if set, makes every key expire and limits the number of keys, for stores that have other users. It must
	// exceed the load's running time.
	TTL time.Duration
	// MayGoDown lists the addresses that may go down without a call of Load.Down, so that the drill has to detect their
	// outages: see Run.Observe.
	MayGoDown []string
	// Deliveries adds clients that account for pub/sub messages, and for the jobs of blocked workers. Dial must then return
	// connections that also have the methods Send and Receive, as those of a Dialer do.
	Deliveries bool
}

// HangTimeout bounds waits that should never time out, so that a hang becomes a failure with a message. It is far
// longer than even a slow, busy machine needs.
const HangTimeout = 2 * time.Minute

// Start starts Options.Clients clients at each address, which run until Load.Stop is called.
func Start(addrs []string, options Options) *Load {
	l := &Load{options: options, timeline: options.Timeline, stop: make(chan struct{}), epoch: time.Now()}
	l.SetInterval(options.Interval)
	for _, addr := range addrs {
		t := &target{addr: addr}
		l.targets = append(l.targets, t)
		for range options.Clients {
			c := &client{load: l, target: t, name: strconv.Itoa(len(l.clients))}
			l.clients = append(l.clients, c)
			t.clients = append(t.clients, c)
		}
	}
	for _, c := range l.clients {
		l.done.Go(c.run)
	}
	if options.Deliveries {
		l.deliveries = l.startDeliveries()
	}
	return l
}

// SetInterval sets the pause between two rounds of a client's commands.
func (l *Load) SetInterval(interval time.Duration) { l.interval.Store(int64(interval)) }

// Stop stops the clients, and waits until each has finished its current round of commands, and the last messages have
// arrived.
func (l *Load) Stop() {
	l.once.Do(func() {
		close(l.stop)
		l.done.Wait()
		if l.deliveries != nil {
			l.deliveries.finish()
		}
	})
}

// Findings returns the counts so far.
func (l *Load) Findings() Findings {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.findings
}

func (l *Load) stopped() bool {
	select {
	case <-l.stop:
		return true
	default:
		return false
	}
}

// note applies change to the findings under the lock. If format is not empty, it also adds a line to Findings.Details,
// which keeps the first twenty lines.
func (l *Load) note(change func(*Findings), format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change(&l.findings)
	if format != "" && len(l.findings.Details) < 20 {
		text := fmt.Sprintf("%8.3fs  ", time.Since(l.epoch).Seconds()) + fmt.Sprintf(format, args...)
		l.findings.Details = append(l.findings.Details, Printable(text))
	}
}

// Measure calls fault and returns the longest time that any client waited for a reply, ignoring the clients of nodes
// that are down. A command that is already in flight is timed from the start of the fault.
//
// After fault returns, the measurement continues for atLeast, and then until each client has received a reply to a
// command sent after that time. Every wait that has begun is therefore measured to its end.
func (l *Load) Measure(atLeast time.Duration, fault func() error) (pause time.Duration, err error) {
	l.Watch()
	defer l.window.Store(0)
	if err := fault(); err != nil {
		return 0, err
	}
	time.Sleep(atLeast)
	return l.Pause(HangTimeout)
}

// Watch begins a measurement of the clients' waits for replies, which Load.Pause ends. Use these two methods instead of
// Load.Measure to measure several loads during the same fault.
func (l *Load) Watch() {
	for _, c := range l.clients {
		c.worst.Store(0)
	}
	l.window.Store(time.Now().UnixNano())
}

// Pause ends a measurement, and returns the longest time that a client has waited for a reply since Load.Watch. It
// first waits, for at most limit, until each client has received a reply to a command sent after this call. It ignores
// the clients of nodes that are down.
func (l *Load) Pause(limit time.Duration) (pause time.Duration, err error) {
	defer l.window.Store(0)
	after := time.Now()
	if err := l.Served(limit); err != nil {
		return 0, err
	}
	for _, c := range l.clients {
		if !c.target.isExempt(after) {
			pause = max(pause, time.Duration(c.worst.Load()))
		}
	}
	return pause, nil
}

// Served waits until each client has received a reply to a command sent after the call, and fails after timeout. It
// ignores the clients of nodes that are down.
func (l *Load) Served(timeout time.Duration) error {
	after := time.Now()
	for _, c := range l.clients {
		for c.answered.Load() < after.UnixNano() && !c.target.isExempt(after) {
			if time.Since(after) > timeout {
				return fmt.Errorf("client %s of %s has waited %v for a reply", c.name, c.target.addr, timeout)
			}
			time.Sleep(retryDelay)
		}
	}
	return nil
}
