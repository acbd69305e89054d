package resp

import (
	"context"
	"slices"
	"sync"
	"time"

	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

// streamWaiters has the clients of this process that are blocked in XREAD. They only read, so the keyspace does not
// know them, and an XADD costs the nodes the same however many there are. Instead this process is notified of changed
// keys, as for CLIENT TRACKING, and wakes the clients of those keys, which then read again.
type streamWaiters struct {
	mu        sync.Mutex
	byKey     map[string]map[chan struct{}]struct{} // maps a stream's key to the wakeup channels of its blocked clients
	readSlots chan struct{}                         // semaphore: has an element for each woken client that is reading
}

// maxConcurrentReaders is how many clients that were woken in XREAD may read at the same time. Without a limit, ten
// thousand of them would need memory for ten thousand replies at once, and would starve other clients of processor
// time.
const maxConcurrentReaders = 128

// add registers a client's wakeup channel for the next change of any of the keys.
func (e *streamWaiters) add(client chan struct{}, keys []string) {
	e.each(keys, func(key string) {
		if e.byKey[key] == nil {
			e.byKey[key] = map[chan struct{}]struct{}{}
		}
		e.byKey[key][client] = struct{}{}
	})
}

func (e *streamWaiters) remove(client chan struct{}, keys []string) {
	e.each(keys, func(key string) {
		delete(e.byKey[key], client)
		if len(e.byKey[key]) == 0 {
			delete(e.byKey, key)
		}
	})
}

// each calls do with each key while it holds mu. It releases mu after every thousand keys, because the node needs the
// lock for each log entry that it applies.
func (e *streamWaiters) each(keys []string, do func(key string)) {
	for some := range slices.Chunk(keys, 1000) {
		e.mu.Lock()
		if e.byKey == nil {
			e.byKey = map[string]map[chan struct{}]struct{}{}
			e.readSlots = make(chan struct{}, maxConcurrentReaders)
		}
		for _, key := range some {
			do(key)
		}
		e.mu.Unlock()
	}
}

// changed wakes the clients that wait for one of the keys; all means every key. It wakes them in a new goroutine, so
// that the node can keep applying log entries.
func (e *streamWaiters) changed(keys []string, all bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.byKey) == 0 {
		return
	}
	var woken []map[chan struct{}]struct{}
	if all {
		for key := range e.byKey {
			woken = append(woken, e.byKey[key])
		}
		clear(e.byKey)
	}
	for _, key := range keys {
		if clients := e.byKey[key]; clients != nil {
			woken = append(woken, clients)
			delete(e.byKey, key)
		}
	}
	if len(woken) == 0 {
		return
	}
	go func() {
		for _, clients := range woken {
			for client := range clients {
				select {
				case client <- struct{}{}:
				default:
				}
			}
		}
	}()
}

// awaitStreamEntries runs an XREAD with BLOCK. held is how many bytes of Server.commandMemory the reply holds, which
// the caller must release.
func (c *conn) awaitStreamEntries(ctx context.Context, r *row, args [][]byte) (reply fsm.Reply, held int64, err error) {
	var keys, subscribed []string
	r.KeysIn(args, func(key []byte, _ fsm.KeyRange) { keys = append(keys, string(key)) })
	var timeIsUp <-chan time.Time
	if wait, err := fsm.WaitingTime(args); err == nil && wait > 0 {
		timer := time.NewTimer(time.Duration(min(wait, maxTimer)) * time.Millisecond)
		defer timer.Stop()
		timeIsUp = timer.C
	}
	waiters, changed := &c.server.streamWaiters, make(chan struct{}, 1)
	defer waiters.remove(changed, keys)
	upstream, atAgent := c.login.store.(Upstream)
	defer func() {
		for _, key := range subscribed {
			upstream.Subscribe(c.ctx, uint64(toChanges), key, -1)
		}
	}()
	call := c.callOf(append([][]byte{[]byte("XAWAIT")}, args[1:]...))
	graceful, endGrace := ctxtime.WithEOFGrace(ctx)
	defer endGrace()
	for waited := false; ; waited = true {
		waiters.add(changed, keys)
		c.server.role.TrackChanges(true)
		c.subs.afterReply = c.track([]*row{r}, []fsm.Call{c.callOf(args)})
		if waited {
			reply, held, err = c.readWithSlot(ctx, call)
		} else {
			reply, err = c.readOne(graceful, call)
		}
		if err != nil || reply[0] != '*' {
			// The internal command XAWAIT answers with an array only if the streams have no entries to return; entries
			// come in a map.
			return reply, held, err
		}
		c.subs.replied() // send the invalidations that client tracking has held back for this read, since the client may block for long
		c.server.commandMemory.Release(held)
		held = 0
		call.Args = bulks(reply) // XAWAIT's array reply is the command line with which to ask for the entries added from now on
		if atAgent && !waited {  // subscribe to changes of the keys only after the first read, which may already find entries
			if err := subscribeAll(ctx, upstream, toChanges, keys); err != nil {
				return nil, 0, err
			}
			subscribed = keys
			continue // read again, because entries may have been added before the subscription took effect
		}
		c.server.waiting.Add(1)
		select {
		case <-changed:
		case <-timeIsUp:
			err = errTimeIsUp
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
		c.server.waiting.Add(-1)
		if err != nil {
			return nil, 0, err
		}
	}
}

const maxTimer = fsm.Millis(1 << 40) // caps the timeout of XREAD, so that it fits into a time.Duration

func (c *conn) readOne(ctx context.Context, call fsm.Call) (fsm.Reply, error) {
	replies, err := c.read(ctx, []fsm.Call{call}, c.server.cfg.GroupBytes)
	if err != nil {
		return nil, err
	}
	return replies[0], nil
}

// readWithSlot repeats the read of a client that was woken in XREAD, with at most maxConcurrentReaders such reads at a
// time. held is how many bytes of Server.commandMemory a long reply holds, which the caller must release.
func (c *conn) readWithSlot(ctx context.Context, call fsm.Call) (reply fsm.Reply, held int64, err error) {
	readSlots := c.server.streamWaiters.readSlots
	select {
	case readSlots <- struct{}{}:
		defer func() { <-readSlots }()
	case <-ctx.Done():
		return nil, 0, context.Cause(ctx)
	}
	reply, err = c.readOne(ctx, call)
	if err != nil || len(reply) <= freeBuffer {
		return reply, 0, err
	}
	held = min(int64(len(reply)), c.server.limits().InflightBytes/2)
	if c.server.commandMemory.Acquire(ctx, held) != nil {
		return nil, 0, context.Cause(ctx)
	}
	return reply, held, nil
}

// bulks returns the elements of a reply that is an array of bulk strings.
func bulks(reply fsm.Reply) (list [][]byte) {
	rest, n := nextHeader(reply)
	for range n {
		var length int
		rest, length = nextHeader(rest)
		list = append(list, rest[:length])
		rest = rest[length+2:]
	}
	return list
}
