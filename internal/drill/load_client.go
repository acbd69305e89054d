package drill

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"
)

// client is one simulated client of a Load. It runs one command at a time on one connection.
type client struct {
	load         *Load
	target       *target
	name         string
	conn         Conn
	failingSince time.Time // when the first failed command since the last success was sent; zero if the last command succeeded

	worst    atomic.Int64 // longest wait for a reply in the current measurement, in ns
	answered atomic.Int64 // when the last successful command was sent, in Unix ns
	counted  atomic.Int64 // last acknowledged value of the client's counter
	asked    atomic.Int64 // number of increments sent, whether answered or not

	reportedDuplicates int64 // number of duplicated increments already in the findings; guarded by Load.mu

	round      int64 // number of the current round of commands
	unknown    int64 // number of unanswered increments that may still show up in the counter
	surplus    int64 // number of duplicated increments that the client's own replies have revealed
	register   int64 // last acknowledged value of the register, the key that the client overwrites in each round
	maybe      []int64
	leftBehind []int64
}

const (
	leaveEvery = 10                    // every this many rounds, a client writes a key that is checked only at the end
	leftFor    = 24 * time.Hour        // TTL of the keys checked at the end, unless Options.TTL is set; longer than any run
	maxLeft    = 100                   // maximum keys per client that are checked at the end, if Options.TTL is set
	retryDelay = 10 * time.Millisecond // pause after a failed command, and period of the polling loops
)

func (c *client) run() {
	defer c.close()
	for !c.load.stopped() {
		c.round++
		c.count()
		c.set(c.round)
		if c.round%leaveEvery == 0 && c.mayLeave(c.round) {
			c.leave(c.round)
		}
		c.readOther()
		time.Sleep(time.Duration(c.load.interval.Load()))
	}
}

func (c *client) close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

func (c *client) count() {
	c.asked.Add(1)
	reply, outcome := c.do("INCR", c.counter())
	switch outcome {
	case unknown:
		c.unknown++
	case done:
		got, _ := reply.(int64)
		last := c.counted.Load()
		switch {
		case got <= last:
			c.load.note(func(f *Findings) { f.Lost += int(last + 1 - got) }, "INCR count:%s: %d after %d", c.name, got, last)
		case got > last+1+c.unknown:
			c.surplus += got - last - 1 - c.unknown
			c.duplicated(c.surplus, "INCR count:%s: %d after %d and %d without an answer", c.name, got, last, c.unknown)
		}
		c.counted.Store(got)
		// Unanswered increments that this reply does not account for may still be in flight.
		c.unknown = max(0, c.unknown-max(0, got-last-1))
	}
}

func (c *client) set(round int64) {
	switch _, outcome := c.do(setCommand(c.key("register"), round, c.load.options.TTL)...); outcome {
	case done:
		c.register = round
	case unknown:
		c.maybe = append(c.maybe, round)
	}
}

func (c *client) leave(round int64) {
	if _, outcome := c.do(setCommand(c.left(round), round, c.load.options.leftTTL())...); outcome == done {
		c.leftBehind = append(c.leftBehind, round)
	}
}

// readOther reads the counter of a random client, and checks that the value is neither stale nor above the number of
// increments sent.
func (c *client) readOther() {
	other := c.load.clients[rand.IntN(len(c.load.clients))]
	least := other.counted.Load()
	reply, outcome := c.do("GET", other.counter())
	if outcome != done {
		return
	}
	got := integer(reply)
	if got < least {
		c.load.note(func(f *Findings) { f.Stale++ }, "GET count:%s at %s: %d, but %d had been acknowledged", other.name, c.target.addr, got, least)
	}
	if asked := other.asked.Load(); got > asked {
		other.duplicated(got-asked, "GET count:%s at %s: %d, but %d were sent", other.name, c.target.addr, got, asked)
	}
}

// duplicated records that some of the client's increments were applied more than once. total is the number of such
// duplicates known so far, and only those not reported before are added to the findings.
func (c *client) duplicated(total int64, format string, args ...any) {
	c.load.mu.Lock()
	more := total - c.reportedDuplicates
	c.reportedDuplicates = max(c.reportedDuplicates, total)
	c.load.mu.Unlock()
	if more > 0 {
		c.load.note(func(f *Findings) { f.Duplicated += int(more) }, format, args...)
	}
}

// outcome says whether a command ran.
type outcome int

const (
	done    outcome = iota
	notRun          // the command did not run
	unknown         // the command may have run, or may still run
)

// do runs a command, records it in the findings, and returns its reply and outcome.
func (c *client) do(args ...string) (any, outcome) {
	if c.load.stopped() && !c.failingSince.IsZero() {
		// The load has stopped during an outage: skip the round's remaining commands, as each might wait for a timeout.
		return nil, notRun
	}
	start := time.Now()
	read := args[0] == "GET"
	reply, err := c.try(args)
	end := time.Now()
	if err == nil {
		c.waited(start, end)
		c.load.timeline.reply(end, end.Sub(start), !c.target.isExempt(start))
		c.load.note(func(f *Findings) {
			if read {
				f.Reads++
			} else {
				f.Writes++
			}
		}, "")
		return reply, done
	}
	return nil, c.failed(args, start, err)
}

// doUnmeasured is like do, but records only errors.
func (c *client) doUnmeasured(args ...string) (any, outcome) {
	start := time.Now()
	reply, err := c.try(args)
	if err != nil {
		return nil, c.failed(args, start, err)
	}
	return reply, done
}

// failed records a command's error in the findings, and returns the command's outcome. It closes the connection unless
// the error is a reply of the store.
func (c *client) failed(args []string, start time.Time, err error) outcome {
	end := time.Now()
	answer, isAnswer := errors.AsType[ErrorReply](err)
	outcome := unknown
	if args[0] == "GET" || errors.Is(err, errNotSent) || isAnswer && !strings.HasPrefix(answer.Error(), "UNCERTAIN") {
		outcome = notRun
	}
	if !isAnswer {
		c.load.suspect(c.target)
		c.close()
	}
	switch {
	case c.target.isExempt(start):
		c.load.note(func(f *Findings) { f.Exempted++ }, "")
	case c.load.stopped() && errors.Is(err, errNotSent):
	default:
		c.load.timeline.failure(end)
		c.load.note(func(f *Findings) { f.Errors++ }, "%.100s at %s after %v: %v", strings.Join(args, " "), c.target.addr, end.Sub(start), err)
	}
	if outcome == unknown {
		c.load.note(func(f *Findings) { f.Unknown++ }, "")
	}
	if c.failingSince.IsZero() {
		c.failingSince = start
	}
	time.Sleep(retryDelay)
	return outcome
}

var errNotSent = errors.New("no connection")

func (c *client) try(args []string) (any, error) {
	if c.conn == nil {
		conn, err := c.load.options.Dial(c.target.addr)
		if err != nil {
			return nil, fmt.Errorf("%w: %v", errNotSent, err)
		}
		c.conn = conn
	}
	ttl := c.load.options.TTL
	if args[0] != "INCR" && args[0] != "RPUSH" || ttl == 0 {
		return c.conn.Do(args...)
	}
	// Set the TTL after every INCR and RPUSH, because any of them may create the key anew.
	replies, err := pipeline(c.conn, args, []string{"EXPIRE", args[1], seconds(ttl)})
	if err != nil {
		return nil, err
	}
	return replies[0], firstError(replies[:1])
}

// waited records the wait for a reply in the current measurement. Failed commands directly before the reply count as
// part of the wait, because the client was not being served.
func (c *client) waited(start, end time.Time) {
	asked := start
	if !c.failingSince.IsZero() {
		start, c.failingSince = c.failingSince, time.Time{}
	}
	if window := c.load.window.Load(); window != 0 && end.UnixNano() > window {
		wait := end.UnixNano() - max(start.UnixNano(), window)
		if wait > c.worst.Load() {
			c.worst.Store(wait)
		}
	}
	c.answered.Store(asked.UnixNano())
	c.target.hasReplied.Store(true)
}
