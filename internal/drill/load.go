package drill

import (
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// Load is a set of running clients.
type Load struct {
	options  Options
	targets  []*target
	clients  []*client
	timeline *Timeline
	stop     chan struct{}
	once     sync.Once // closes stop
	done     sync.WaitGroup

	interval atomic.Int64 // how long a client rests between two rounds of commands, in ns

	window atomic.Int64 // when the running measurement began, in Unix ns; 0: there is none
	epoch  time.Time

	mu       sync.Mutex
	findings Findings
}

// Findings counts what clients did, and the promises that were broken.
type Findings struct {
	Writes, Reads int // acknowledged
	Unknown       int // writes without an answer at nodes that were down
	Excused       int // errors at nodes that were down
	Errors        int // errors at nodes that were not down
	Lost          int // acknowledged writes that are not there
	Duplicated    int // increments that counted more than once
	Stale         int // reads of a value that was known to be outdated
	Details       []string
}

// Bad reports whether a promise was broken.
func (f Findings) Bad() bool { return f.Errors+f.Lost+f.Duplicated+f.Stale > 0 }

func (f Findings) String() string {
	s := fmt.Sprintf("%d writes, %d reads, %d errors, %d lost, %d duplicated, %d stale (%d unknown and %d errors at nodes that were down)",
		f.Writes, f.Reads, f.Errors, f.Lost, f.Duplicated, f.Stale, f.Unknown, f.Excused)
	for _, d := range f.Details {
		s += "\n  " + d
	}
	return s
}

// Options of a load.
type Options struct {
	Clients  int           // at each address
	Interval time.Duration // how long a client rests between two rounds of commands
	Prefix   string        // of all keys: choose a new one for each load
	Timeline *Timeline     // records what clients see; may be nil

	// Dial connects a client to its address.
	Dial func(addr string) (Conn, error)
	// NoDeadlines is for stores that cannot set a deadline together with a value.
	NoDeadlines bool
	// TTL is for stores that have other users: every key expires, and their number is bounded. It has to outlast the load.
	TTL time.Duration
	// Mortal lists the addresses that may go down without a call of Down. See Run.Observe.
	Mortal []string
}

// Patience only turns a hang into a failure with a message, so it lies far above what a slow and busy machine needs.
const Patience = 2 * time.Minute

// Start starts clients at some addresses.
func Start(addrs []string, options Options) *Load {
	l := &Load{options: options, timeline: options.Timeline, stop: make(chan struct{}), epoch: time.Now()}
	l.Rest(options.Interval)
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
	return l
}

// Rest sets how long clients rest between two rounds of commands.
func (l *Load) Rest(interval time.Duration) { l.interval.Store(int64(interval)) }

// Stop ends the clients. Each finishes its command first.
func (l *Load) Stop() {
	l.once.Do(func() { close(l.stop) })
	l.done.Wait()
}

// Findings returns what was found so far.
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

// note changes the findings. It keeps twenty details at most.
func (l *Load) note(change func(*Findings), format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change(&l.findings)
	if format != "" && len(l.findings.Details) < 20 {
		text := fmt.Sprintf("%8.3fs  ", time.Since(l.epoch).Seconds()) + fmt.Sprintf(format, args...)
		l.findings.Details = append(l.findings.Details, Printable(text))
	}
}

// Measure runs a fault and returns the longest wait of any client for a reply. It leaves out nodes
// that are down. A command that is under way counts from the fault on.
//
// The measurement lasts atLeast this long. Then it goes on until each client has had an answer to
// a command that it sent after that time. So every wait that has begun is measured to its end.
func (l *Load) Measure(atLeast time.Duration, fault func() error) (pause time.Duration, err error) {
	l.Watch()
	defer l.window.Store(0)
	if err := fault(); err != nil {
		return 0, err
	}
	time.Sleep(atLeast)
	return l.Pause(Patience)
}

// Watch begins a measurement. Pause ends it. Use both instead of Measure to measure several loads
// at the same fault.
func (l *Load) Watch() {
	for _, c := range l.clients {
		c.worst.Store(0)
	}
	l.window.Store(time.Now().UnixNano())
}

// Pause waits until each client has had an answer to a command that it sent after the call. It
// returns the longest wait since Watch. It leaves out nodes that are down.
func (l *Load) Pause(limit time.Duration) (pause time.Duration, err error) {
	defer l.window.Store(0)
	after := time.Now()
	if err := l.Served(limit); err != nil {
		return 0, err
	}
	for _, c := range l.clients {
		if !c.target.excused(after) {
			pause = max(pause, time.Duration(c.worst.Load()))
		}
	}
	return pause, nil
}

// Served waits until each client has had an answer to a command that it sent after the call. It
// leaves out nodes that are down.
func (l *Load) Served(timeout time.Duration) error {
	after := time.Now()
	for _, c := range l.clients {
		for c.answered.Load() < after.UnixNano() && !c.target.excused(after) {
			if time.Since(after) > timeout {
				return fmt.Errorf("client %s of %s has waited %v for a reply", c.name, c.target.addr, timeout)
			}
			time.Sleep(rest)
		}
	}
	return nil
}
