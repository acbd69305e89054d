package drill

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"
)

// client runs one command at a time on one connection.
type client struct {
	load     *Load
	target   *target
	name     string
	conn     Conn
	troubled time.Time // when the first of the commands was sent that have failed since the last success; zero if none has

	// Other goroutines read these while the client runs.
	worst    atomic.Int64 // longest wait in the running measurement, in ns
	answered atomic.Int64 // when the last command with an answer was sent, in Unix ns
	counted  atomic.Int64 // the last acknowledged value of the counter
	asked    atomic.Int64 // increments sent, answered or not

	booked int64 // duplicated increments that were already reported; guarded by the load's mutex

	round      int64 // the last round that began
	unknown    int64 // increments without an answer since the last one with an answer
	surplus    int64 // duplicated increments that the client's own replies show
	register   int64 // the last acknowledged value of the register
	maybe      []int64
	leftBehind []int64
}

const (
	every   = 10                    // rounds between two keys that stay behind
	leftFor = 24 * time.Hour        // their TTL, unless the options have one: longer than any run
	maxLeft = 100                   // of these keys for each client, if the options have a TTL
	rest    = 10 * time.Millisecond // after an error
)

func (c *client) run() {
	defer func() {
		if c.conn != nil {
			c.conn.Close()
		}
	}()
	for !c.load.stopped() {
		c.round++
		c.count()
		c.set(c.round)
		if c.round%every == 0 && c.mayLeave(c.round) {
			c.leave(c.round)
		}
		c.look()
		time.Sleep(time.Duration(c.load.interval.Load()))
	}
}

func (c *client) count() {
	c.asked.Add(1)
	reply, fate := c.do("INCR", c.counter())
	switch fate {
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
		// The others without an answer may still be under way.
		c.unknown = max(0, c.unknown-max(0, got-last-1))
	}
}

func (c *client) set(round int64) {
	switch _, fate := c.do(setCommand(c.key("register"), round, c.load.options.TTL)...); fate {
	case done:
		c.register = round
	case unknown:
		c.maybe = append(c.maybe, round)
	}
}

func (c *client) leave(round int64) {
	if _, fate := c.do(setCommand(c.left(round), round, c.load.options.leftTTL())...); fate == done {
		c.leftBehind = append(c.leftBehind, round)
	}
}

// look reads the counter of another client.
func (c *client) look() {
	other := c.load.clients[rand.IntN(len(c.load.clients))]
	least := other.counted.Load()
	reply, fate := c.do("GET", other.counter())
	if fate != done {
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

// duplicated reports how many of the client's increments are known to have counted more than once.
// Those that were reported before do not count again.
func (c *client) duplicated(total int64, format string, args ...any) {
	c.load.mu.Lock()
	more := total - c.booked
	c.booked = max(c.booked, total)
	c.load.mu.Unlock()
	if more > 0 {
		c.load.note(func(f *Findings) { f.Duplicated += int(more) }, format, args...)
	}
}

// fate says what happened to a command.
type fate int

const (
	done    fate = iota
	not          // it did not run
	unknown      // it may have run, or may still run
)

// do runs a command, and notes the outcome in the findings.
func (c *client) do(args ...string) (any, fate) {
	if c.load.stopped() && !c.troubled.IsZero() { // each further command might wait for a timeout
		return nil, not
	}
	start := time.Now()
	read := args[0] == "GET"
	reply, err := c.try(args)
	end := time.Now()
	if err == nil {
		c.waited(start, end)
		c.load.timeline.reply(end, end.Sub(start), !c.target.excused(start))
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

// failed notes the error of a command.
func (c *client) failed(args []string, start time.Time, err error) fate {
	end := time.Now()
	answer, isAnswer := errors.AsType[ErrorReply](err)
	outcome := unknown
	if args[0] == "GET" || errors.Is(err, errNotSent) || isAnswer && !strings.HasPrefix(answer.Error(), "UNCERTAIN") {
		outcome = not
	}
	if !isAnswer {
		c.load.suspect(c.target)
	}
	if !isAnswer && c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
	switch {
	case c.target.excused(start):
		c.load.note(func(f *Findings) { f.Excused++ }, "")
	case c.load.stopped() && errors.Is(err, errNotSent):
	default:
		c.load.timeline.failure(end)
		c.load.note(func(f *Findings) { f.Errors++ }, "%s at %s after %v: %v", strings.Join(args, " "), c.target.addr, end.Sub(start), err)
	}
	if outcome == unknown {
		c.load.note(func(f *Findings) { f.Unknown++ }, "")
	}
	if c.troubled.IsZero() {
		c.troubled = start
	}
	time.Sleep(rest)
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
	if args[0] != "INCR" || ttl == 0 {
		return c.conn.Do(args...)
	}
	// Any increment may create the counter, since the store may have lost it.
	replies, err := pipeline(c.conn, args, []string{"EXPIRE", args[1], seconds(ttl)})
	if err != nil {
		return nil, err
	}
	return replies[0], firstError(replies[:1])
}

// waited notes a reply for the running measurement. Failed commands before it are part of the
// wait, because the client was not served.
func (c *client) waited(start, end time.Time) {
	asked := start
	if !c.troubled.IsZero() {
		start, c.troubled = c.troubled, time.Time{}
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
