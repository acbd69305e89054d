package resp

import (
	"context"
	"slices"
	"sync"
	"time"

	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

// entryWaiters are the clients of this process that wait for entries of streams with XREAD. They only read, so the keyspace
// does not know them, and an XADD costs the nodes the same however many there are. This process hears which keys change, as
// for CLIENT TRACKING, and then its clients read again.
type entryWaiters struct {
	mu    sync.Mutex
	byKey map[string]map[chan struct{}]struct{} // each client has a channel, which gets an element when it may read
	turns chan struct{}                         // has an element for each client that reads after it has waited
}

// readersAtOnce is how many clients that have waited may read at the same time. Otherwise ten thousand of them would need
// memory for ten thousand replies at once, and other clients would get no processor.
const readersAtOnce = 128

// add makes a client hear of the next change of any of the keys.
func (e *entryWaiters) add(client chan struct{}, keys []string) {
	e.each(keys, func(key string) {
		if e.byKey[key] == nil {
			e.byKey[key] = map[chan struct{}]struct{}{}
		}
		e.byKey[key][client] = struct{}{}
	})
}

func (e *entryWaiters) remove(client chan struct{}, keys []string) {
	e.each(keys, func(key string) {
		delete(e.byKey[key], client)
		if len(e.byKey[key]) == 0 {
			delete(e.byKey, key)
		}
	})
}

// each calls do with each key under the lock. If there are very many, it lets others have the lock now and then: the node
// needs it for each of its entries.
func (e *entryWaiters) each(keys []string, do func(key string)) {
	for some := range slices.Chunk(keys, 1000) {
		e.mu.Lock()
		if e.byKey == nil {
			e.byKey = map[string]map[chan struct{}]struct{}{}
			e.turns = make(chan struct{}, readersAtOnce)
		}
		for _, key := range some {
			do(key)
		}
		e.mu.Unlock()
	}
}

// changed wakes the clients that wait for one of the keys; all means every key. The node applies its entries meanwhile.
func (e *entryWaiters) changed(keys []string, all bool) {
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

// awaitEntries runs an XREAD with BLOCK. held is what the reply has taken from Server.inflight.
func (c *conn) awaitEntries(ctx context.Context, r *row, args [][]byte) (reply fsm.Reply, held int64, err error) {
	var keys, subscribed []string
	r.KeysIn(args, func(key []byte, _ fsm.KeyRange) { keys = append(keys, string(key)) })
	var timeIsUp <-chan time.Time
	if wait, err := fsm.WaitingTime(args); err == nil && wait > 0 {
		timer := time.NewTimer(time.Duration(min(wait, maxTimer)) * time.Millisecond)
		defer timer.Stop()
		timeIsUp = timer.C
	}
	waiters, changed := &c.server.entryWaiters, make(chan struct{}, 1)
	defer waiters.remove(changed, keys)
	upstream, atAgent := c.login.store.(Upstream)
	defer func() {
		for _, key := range subscribed {
			upstream.Subscribe(c.ctx, uint64(toChanges), key, -1)
		}
	}()
	call := fsm.Call{DB: c.db, Args: append([][]byte{[]byte("XAWAIT")}, args[1:]...), NoTouch: c.profile.info.noTouch}
	graceful, endGrace := ctxtime.WithEOFGrace(ctx)
	defer endGrace()
	for waited := false; ; waited = true {
		waiters.add(changed, keys)
		c.server.role.TrackChanges(true)
		c.subs.afterReply = c.track([]*row{r}, []fsm.Call{{Args: args}})
		if waited {
			reply, held, err = c.readInTurn(ctx, call)
		} else {
			reply, err = c.readOne(graceful, call)
		}
		if err != nil || reply[0] != '*' { // entries are in a map
			return reply, held, err
		}
		c.subs.replied() // invalidations must not wait for as long as the client does
		c.server.inflight.Release(held)
		held = 0
		call.Args = bulks(reply) // the command that asks for what comes from now on
		if atAgent && !waited {  // not before the first read, because there may be entries already
			if err := subscribeAll(ctx, upstream, toChanges, keys); err != nil {
				return nil, 0, err
			}
			subscribed = keys
			continue // there may be entries since then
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

const maxTimer = fsm.Millis(1 << 40) // more does not fit into a time.Duration

func (c *conn) readOne(ctx context.Context, call fsm.Call) (fsm.Reply, error) {
	replies, err := c.read(ctx, []fsm.Call{call}, c.server.cfg.GroupBytes)
	if err != nil {
		return nil, err
	}
	return replies[0], nil
}

// readInTurn is for clients that were woken together. A long reply counts as memory for large commands.
func (c *conn) readInTurn(ctx context.Context, call fsm.Call) (reply fsm.Reply, held int64, err error) {
	turns := c.server.entryWaiters.turns
	select {
	case turns <- struct{}{}:
		defer func() { <-turns }()
	case <-ctx.Done():
		return nil, 0, context.Cause(ctx)
	}
	reply, err = c.readOne(ctx, call)
	if err != nil || len(reply) <= freeBuffer {
		return reply, 0, err
	}
	held = min(int64(len(reply)), c.server.cfg.InflightBytes/2)
	if c.server.inflight.Acquire(ctx, held) != nil {
		return nil, 0, context.Cause(ctx)
	}
	return reply, held, nil
}

// bulks returns the elements of an array of strings.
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
