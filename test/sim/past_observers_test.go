package sim

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/fsm"
	"holdfast/test/internal/consistency"
)

// tickScript increments a counter, and reports its value both in a message and in the name of a changed key.
const tickScript = `local n = redis.call('INCR', 'ticks')
redis.call('PUBLISH', 'ticks', n) redis.call('SET', 'tick:' .. n, 1) redis.call('DEL', 'tick:' .. n) return n`

// tickListens are the two ways to hear of ticks.
var tickListens = [][]string{{"SUBSCRIBE", "ticks"}, {"CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "tick:"}}

// pastObservers check that no node shows its past, whether it restarts or catches up. They watch a counter that a script
// increments:
//
//   - A listener hears of no tick that was acknowledged before it asked to listen, and of none twice.
//   - A subscriber hears of every tick that began after its confirmation, until it is disconnected.
//   - READONLY reads at one host never go back, also from one of its processes to the next.
type pastObservers struct {
	*world
	stop <-chan struct{}

	mu    sync.Mutex
	acked int64               // the highest tick that has been acknowledged
	began map[int64]time.Time // when each acknowledged tick was sent

	heard, read atomic.Int64 // how many ticks and reads were checked
}

// observePast starts the observers at every node, until stop is closed.
func (w *world) observePast(running *sync.WaitGroup, stop <-chan struct{}) *pastObservers {
	o := &pastObservers{world: w, stop: stop, began: map[int64]time.Time{}}
	for i, h := range w.hosts {
		running.Go(func() { o.tickAt(h) })
		running.Go(func() { o.readAtPort(h) })
		running.Go(func() { o.readAtNode(h) })
		for k, listen := range tickListens {
			running.Go(func() { o.listenAt(h, listen, w.dice(uint64(7000+10*i+k))) })
		}
	}
	return o
}

// goesOn sleeps, and reports whether the observers are still wanted.
func (o *pastObservers) goesOn(after time.Duration) bool {
	select {
	case <-o.stop:
		return false
	case <-time.After(after):
		return true
	}
}

func (o *pastObservers) tickAt(h *host) {
	tick := []fsm.Request{{Calls: []fsm.Call{call([]string{"EVAL", tickScript, "0"})}}}
	for o.goesOn(150 * time.Millisecond) {
		p, began := h.alive(), time.Now()
		if p == nil {
			continue
		}
		replies, err := p.node.Load().Write(p.ctx, tick, 0)
		if err != nil || replies[0].IsError() || p.dead.Load() {
			continue
		}
		n, _ := parse(string(replies[0]))
		o.mu.Lock()
		o.acked = max(o.acked, n.(int64))
		o.began[n.(int64)] = began
		o.mu.Unlock()
	}
}

// connect returns a connection to the first process of a host that accepts one, or nil when the observers stop.
func (o *pastObservers) connect(h *host) *respClient {
	for o.goesOn(2 * time.Millisecond) {
		conn := &portConn{world: o.world, find: h.port}
		if conn.connect() {
			return &respClient{conn.resp, conn.nc}
		}
	}
	return nil
}

// ask returns the reply to a command, and whether there is one. A node may decline only because it cannot tell yet.
func (o *pastObservers) ask(h *host, c *respClient, words ...string) (reply string, ok bool) {
	reply, err := c.send(words...).within(silence)
	if err != nil && isErrorReply(err) {
		code, _, _ := strings.Cut(err.Error(), " ")
		if code != "LOADING" && code != "CLUSTERDOWN" && !consistency.Postponed(err.Error()) {
			o.find("%s answers %q with %v", h.name, words, err)
		}
		o.goesOn(50 * time.Millisecond)
	}
	return reply, err == nil
}

// isErrorReply tells an error reply, which begins with a code in capitals, from the failure of a connection.
func isErrorReply(err error) bool {
	code, _, hasText := strings.Cut(err.Error(), " ")
	return hasText && code == strings.ToUpper(code)
}

// checkRead checks the tick that a stale read at a host has returned against the previous one, and returns it.
func (o *pastObservers) checkRead(h *host, previous int64, reply string) int64 {
	o.read.Add(1)
	n := integer(reply)
	if n < previous {
		o.find("a READONLY read at %s has gone back from tick %d to %d", h.name, previous, n)
	}
	return n
}

func (o *pastObservers) readAtPort(h *host) {
	var last int64
	for c := o.connect(h); c != nil; c = o.connect(h) {
		_, ok := o.ask(h, c, "READONLY")
		for ok {
			reply, answered := o.ask(h, c, "GET", "ticks")
			if answered {
				last = o.checkRead(h, last, reply)
			}
			ok = answered && o.goesOn(50*time.Millisecond)
		}
		c.close()
	}
}

// readAtNode reads without a connection. A replay takes no virtual time, so it is usually over when a new connection's
// login has been confirmed.
func (o *pastObservers) readAtNode(h *host) {
	var last int64
	for o.goesOn(20 * time.Millisecond) {
		p := h.alive()
		if p == nil {
			continue
		}
		replies, err := p.node.Load().ReadLocal(p.ctx, []fsm.Call{call([]string{"GET", "ticks"})}, 1)
		if err == nil && !replies[0].IsError() && !p.dead.Load() {
			value, _ := parse(string(replies[0]))
			last = o.checkRead(h, last, fmt.Sprint(value))
		}
	}
}

// listenAt listens at a host on one connection after the other, so that some begin while the node lags.
func (o *pastObservers) listenAt(h *host, listen []string, dice *rand.Rand) {
	for c := o.connect(h); c != nil; c = o.connect(h) {
		if _, ok := o.ask(h, c, "HELLO", "3"); ok {
			o.listen(h, c, listen, upTo(dice, time.Second))
		}
		c.close()
	}
}

func (o *pastObservers) listen(h *host, c *respClient, listen []string, lasts time.Duration) {
	o.mu.Lock()
	last := o.acked
	o.mu.Unlock()
	if _, ok := o.ask(h, c, listen...); !ok {
		return
	}
	confirmed := time.Now()
	for isFirst := true; ; isFirst = false {
		message, err := c.within(time.Until(confirmed.Add(lasts)))
		if err != nil {
			if isErrorReply(err) {
				o.find("%s sends %v after %s", h.name, err, listen[0])
			}
			return
		}
		var n int64
		if _, err := fmt.Sscan(message[strings.LastIndexAny(message, " :")+1:], &n); err != nil {
			continue // all keys are invalidated, because the node has installed a snapshot
		}
		o.mu.Lock()
		wasDue := !isFirst || o.began[n-1].After(confirmed)
		o.mu.Unlock()
		switch {
		case n <= last:
			o.find("%s sends tick %d after %s, although tick %d had passed", h.name, n, listen[0], last)
		case n > last+1 && wasDue && listen[0] == "SUBSCRIBE":
			o.find("a subscriber at %s has missed tick %d", h.name, n-1)
		}
		last = n
		o.heard.Add(1)
	}
}
