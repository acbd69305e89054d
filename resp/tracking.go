package resp

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// tracking tells clients that have copies of keys when a key has changed (CLIENT TRACKING). Every node applies every
// change, so it can tell its own clients, whoever has changed the key.
type tracking struct {
	on atomic.Bool // somebody is tracking

	mu      sync.Mutex
	clients map[*tracker]struct{}
	byKey   map[string]map[*tracker]struct{} // who may have a copy, without those in the mode BCAST
	items   int                              // copies in byKey
	size    int                              // of these, in bytes
	maxSize int
}

// tracker is a connection that tracks keys. The lock of tracking guards what changes.
type tracker struct {
	c        *conn
	target   *conn       // who is told: the connection itself, unless REDIRECT names another one
	redirect int64       // 0 without REDIRECT
	broken   atomic.Bool // an invalidation has found the target gone
	bcast    bool
	prefixes []string
	optIn    bool
	optOut   bool
	noLoop   bool
	keys     map[string]uint64 // it may have copies of these, which are at least as new as the entry with this index
	reading  []string          // keys of the commands that run now
	upstream Upstream          // at an agent: where the changes come from

	caching string               // "yes" or "no" after CLIENT CACHING, until the next command has run; used by c only
	own     map[string]time.Time // with noLoop: when the connection itself has changed a key
}

const (
	maxTrackedSize = 200 << 20 // what a node remembers of its clients' copies. Beyond it, clients have to drop some
	copySize       = 200       // of one, without the key's name
	maxPrefixes    = 1000      // of one client: each is compared with every key that changes
	maxPrefixBytes = 64 << 10  // of all of them
)

func (t *tracking) add(x *tracker) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.clients == nil {
		t.clients, t.byKey, t.maxSize = map[*tracker]struct{}{}, map[string]map[*tracker]struct{}{}, maxTrackedSize
	}
	t.clients[x] = struct{}{}
	t.on.Store(true)
}

func (t *tracking) remove(x *tracker) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key := range x.keys {
		t.forget(x, key)
	}
	delete(t.clients, x)
	t.on.Store(len(t.clients) > 0)
}

func (t *tracking) forget(x *tracker, key string) {
	delete(x.keys, key)
	if delete(t.byKey[key], x); len(t.byKey[key]) == 0 {
		delete(t.byKey, key)
	}
	t.items--
	t.size -= copySize + len(key)
}

// reads notes that a client gets the values of keys, which are at least as new as an entry. The node remembers at most so
// many keys; 0 means as many as fit.
func (t *tracking) reads(x *tracker, keys [][]byte, index uint64, most int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, k := range keys {
		key := string(k)
		x.reading = append(x.reading, key)
		if _, already := x.keys[key]; already {
			continue
		}
		for victim := range t.byKey { // any one will do
			if t.size+copySize+len(key) <= t.maxSize && (most == 0 || t.byKey[key] != nil || int64(len(t.byKey)) < most) {
				break
			}
			t.tell(victim, math.MaxUint64)
		}
		if x.keys == nil {
			x.keys = map[string]uint64{}
		}
		if t.byKey[key] == nil {
			t.byKey[key] = map[*tracker]struct{}{}
		}
		x.keys[key], t.byKey[key][x] = index, struct{}{}
		t.items++
		t.size += copySize + len(key)
	}
}

// hasRead notes that the replies are on their way.
func (t *tracking) hasRead(x *tracker) {
	t.mu.Lock()
	x.reading = nil
	t.mu.Unlock()
}

// changes notes that a client changes keys itself.
func (t *tracking) changes(x *tracker, keys [][]byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(x.own, func(_ string, at time.Time) bool { return now.Sub(at) >= ownTime })
	if x.own == nil {
		x.own = map[string]time.Time{}
	}
	for _, key := range keys {
		x.own[string(key)] = now
	}
}

// tell tells the clients that may have a copy of a key from before an entry. After that they have none. A node that
// has just started applies old entries, while it gets new values from the leader. These must not seem old: node-redis
// 6.3 misses a message that comes with the first reply on a new connection, and would keep its copy for ever.
func (t *tracking) tell(key string, index uint64) {
	for x := range t.byKey[key] {
		if x.keys[key] >= index {
			continue
		}
		t.forget(x, key)
		if !x.isOwn(key) {
			x.send(key)
		}
	}
}

// Changed takes the names of the keys that the entry at an index has changed; all means every key.
func (s *Server) Changed(index uint64, keys []string, all bool) {
	if s.node != nil {
		s.tellAgents(keys, all)
		s.changedKeys.add(keys, all)
	}
	s.entryWaiters.changed(keys, all)
	t := &s.tracking
	if !t.on.Load() {
		if s.node != nil {
			s.stopChanges()
		}
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if all {
		for x := range t.clients {
			for key := range x.keys {
				t.forget(x, key)
			}
			if len(x.reading) > 0 {
				x.send(x.reading...) // node-redis 6.3 keeps a value that comes with the message for all keys
			}
			x.send()
		}
		return
	}
	for x := range t.clients {
		if !x.bcast {
			continue
		}
		x.broadcast(keys)
	}
	for _, key := range keys {
		t.tell(key, index)
	}
}

// broadcast tells a client in the mode BCAST of changed keys, in one message for each of its prefixes.
func (x *tracker) broadcast(keys []string) {
	for _, prefix := range x.prefixes {
		var changed []string
		for _, key := range keys {
			if strings.HasPrefix(key, prefix) && !x.isOwn(key) {
				changed = append(changed, key)
			}
		}
		if slices.Sort(changed); len(changed) > 0 {
			x.send(slices.Compact(changed)...)
		}
	}
}

// isOwn reports whether the connection itself has changed a key just now.
func (x *tracker) isOwn(key string) bool {
	at, changed := x.own[key]
	return changed && time.Since(at) < ownTime
}

// ownTime is how long a node may need to apply what its client has written.
const ownTime = time.Second

// counts returns what INFO shows.
func (t *tracking) counts() (clients, keys, items, prefixes int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for x := range t.clients {
		prefixes += len(x.prefixes)
	}
	return len(t.clients), len(t.byKey), t.items, prefixes
}

// trackChanges makes Changed hear of all changes. At an agent they come from its node, as long as a client tracks keys.
func (c *conn) trackChanges() error {
	x := c.tracker
	c.server.tracking.mu.Lock()
	x.upstream, _ = c.store.(Upstream)
	c.server.tracking.mu.Unlock()
	if x.upstream == nil {
		c.server.node.TrackChanges(true)
		return nil
	}
	defer c.endWait(forReply)
	return x.upstream.Subscribe(c.beginWait(forReply), uint64(toChanges), "", 1)
}

// stopChanges makes the node forget the names of changed keys if nobody wants to hear them any more. Somebody who begins to
// track keys, or to wait for entries, is noted first, and then calls TrackChanges.
func (s *Server) stopChanges() {
	s.tracking.mu.Lock() // before the hub's lock, as for tracker.send
	defer s.tracking.mu.Unlock()
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	s.entryWaiters.mu.Lock()
	defer s.entryWaiters.mu.Unlock()
	s.changedKeys.mu.Lock()
	defer s.changedKeys.mu.Unlock()
	if len(s.hub.changes) == 0 && !s.tracking.on.Load() && len(s.entryWaiters.byKey) == 0 && s.changedKeys.reader == nil {
		s.node.TrackChanges(false)
	}
}

// tellAgents tells the agents at this node what has changed: all keys, or those for whose entries their clients wait.
func (s *Server) tellAgents(keys []string, all bool) {
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	tell := func(name string, keys ...string) {
		agents := s.hub.changes[name]
		if len(agents) == 0 {
			return
		}
		var e wire.Encoder
		e.Bool(all)
		for _, key := range keys {
			e.String(key)
		}
		for agent := range agents {
			agent.pushToAgent(status.Position{}, subscription{toChanges, name}, e.Buf)
		}
	}
	if tell("", keys...); len(s.hub.changes) == 0 {
		return
	}
	if all {
		for name := range s.hub.changes {
			keys = append(keys, name)
		}
	}
	for _, key := range keys {
		if key != "" {
			tell(key, key)
		}
	}
}

// changedUpstream takes what tellAgents has sent. Without a message, everything may have changed: the agent comes from
// another node.
func (s *Server) changedUpstream(message []byte) {
	d := wire.Decoder{Buf: message}
	all := len(message) == 0 || d.Bool()
	var keys []string
	for d.Left() > 0 && d.Err == nil {
		keys = append(keys, d.String())
	}
	s.Changed(math.MaxUint64, keys, all || d.Err != nil)
}

const invalidateChannel = "__redis__:invalidate"

// send tells a client to drop its copies of keys, or of all keys if there are none.
func (x *tracker) send(keys ...string) {
	var list, m fsm.Builder
	if len(keys) == 0 {
		list.NilArray()
	} else {
		list.Append(bulkStrings(keys))
	}
	sub := x.c.tracked.Load()
	if x.redirect != 0 && x.target.ctx.Err() != nil {
		if x.broken.Store(true); sub.protocol() == 3 {
			m.Push(2)
			m.BulkString("tracking-redir-broken")
			m.Int(x.redirect)
			sub.pushAfterReplies(m.Reply())
		}
		return
	}
	if x.redirect != 0 {
		x.c.server.hub.mu.RLock()
		sub = x.c.server.hub.byConn[x.target]
		x.c.server.hub.mu.RUnlock()
	}
	switch {
	case sub == nil:
	case sub.protocol() == 3:
		m.Push(2)
		m.BulkString("invalidate")
		m.Append(list.Reply())
		sub.pushAfterReplies(m.Reply())
	case x.redirect != 0:
		m.Push(3)
		m.BulkString("message")
		m.BulkString(invalidateChannel)
		m.Append(list.Reply())
		sub.pushAfterReplies(m.Reply())
	}
}

var (
	errTrackingSwitch   = fsm.NewError("ERR", "You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with a different mode.")
	errTrackingOpt      = fsm.NewError("ERR", "You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode.")
	errTrackingBoth     = fsm.NewError("ERR", "You can't specify both OPTIN mode and OPTOUT mode")
	errTrackingBcast    = fsm.NewError("ERR", "OPTIN and OPTOUT are not compatible with BCAST")
	errTrackingPrefix   = fsm.NewError("ERR", "PREFIX option requires BCAST mode to be enabled")
	errTrackingPrefixes = fsm.NewError("ERR", "too many prefixes")
	errTrackingRedirect = fsm.NewError("ERR", "The client ID you want redirect to does not exist")
	errCachingMode      = fsm.NewError("ERR", "CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled")
	errCachingYes       = fsm.NewError("ERR", "CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
	errCachingNo        = fsm.NewError("ERR", "CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
)

func clientTracking(c *conn, args [][]byte) (fsm.Reply, error) {
	next := &tracker{c: c, target: c}
	for i := 3; i < len(args); i++ {
		more := i+1 < len(args)
		switch option := strings.ToUpper(string(args[i])); {
		case option == "REDIRECT" && more:
			i++
			id, ok := fsm.ParseInt(args[i])
			if !ok {
				return nil, fsm.ErrNotInteger
			}
			clients := c.server.clients()
			found := slices.IndexFunc(clients, func(other *conn) bool { return other.id == id })
			if found < 0 {
				return nil, errTrackingRedirect
			}
			next.redirect, next.target = id, clients[found]
		case option == "BCAST":
			next.bcast = true
		case option == "OPTIN":
			next.optIn = true
		case option == "OPTOUT":
			next.optOut = true
		case option == "NOLOOP":
			next.noLoop = true
		case option == "PREFIX" && more:
			i++
			next.prefixes = append(next.prefixes, string(args[i]))
		default:
			return nil, fsm.ErrSyntax
		}
	}
	switch strings.ToUpper(string(args[2])) {
	case "OFF":
		c.stopTracking()
		return fsm.OK, nil
	case "ON":
	default:
		return nil, fsm.ErrSyntax
	}
	if err := next.check(c.tracker); err != nil {
		return nil, err
	}
	if c.tracker != nil && c.tracker.bcast {
		next.prefixes = append(slices.Clone(c.tracker.prefixes), next.prefixes...)
	}
	bytes := 0
	for _, prefix := range next.prefixes {
		bytes += len(prefix)
	}
	if len(next.prefixes) > maxPrefixes || bytes > maxPrefixBytes {
		return nil, errTrackingPrefixes
	}
	if next.bcast && len(next.prefixes) == 0 {
		next.prefixes = []string{""}
	}
	slices.Sort(next.prefixes)
	c.stopTracking()
	c.tracker = next
	c.tracked.Store(c.subscriber()) // so that messages can come at any time
	c.server.tracking.add(next)
	return fsm.OK, c.trackChanges()
}

// check compares the options with each other, and with those in effect.
func (x *tracker) check(old *tracker) error {
	switch {
	case len(x.prefixes) > 0 && !x.bcast:
		return errTrackingPrefix
	case old != nil && old.bcast != x.bcast:
		return errTrackingSwitch
	case x.bcast && (x.optIn || x.optOut):
		return errTrackingBcast
	case x.optIn && x.optOut:
		return errTrackingBoth
	case old != nil && (x.optIn && old.optOut || x.optOut && old.optIn):
		return errTrackingOpt
	}
	for i, p := range x.prefixes {
		if old != nil {
			for _, q := range old.prefixes {
				if strings.HasPrefix(p, q) || strings.HasPrefix(q, p) {
					return fsm.NewError("ERR", fmt.Sprintf("Prefix '%s' overlaps with an existing prefix '%s'. Prefixes for a single client must not overlap.", p, q))
				}
			}
		}
		for _, q := range x.prefixes[i+1:] {
			if strings.HasPrefix(p, q) || strings.HasPrefix(q, p) {
				return fsm.NewError("ERR", fmt.Sprintf("Prefix '%s' overlaps with another provided prefix '%s'. Prefixes for a single client must not overlap.", p, q))
			}
		}
	}
	return nil
}

func (c *conn) stopTracking() {
	if c.tracker != nil {
		c.server.tracking.remove(c.tracker)
		if upstream := c.tracker.upstream; upstream != nil {
			upstream.Subscribe(c.ctx, uint64(toChanges), "", -1)
		}
		c.tracker = nil
	}
}

func clientCaching(c *conn, args [][]byte) (fsm.Reply, error) {
	x := c.tracker
	if x == nil || !x.optIn && !x.optOut {
		return nil, errCachingMode
	}
	switch word := strings.ToLower(string(args[2])); {
	case word == "yes" && !x.optIn:
		return nil, errCachingYes
	case word == "no" && !x.optOut:
		return nil, errCachingNo
	case word != "yes" && word != "no":
		return nil, fsm.ErrSyntax
	default:
		x.caching = word
	}
	return fsm.OK, nil
}

func clientGetRedir(c *conn, args [][]byte) (fsm.Reply, error) {
	if c.tracker == nil {
		return fsm.Int(-1), nil
	}
	return fsm.Int(c.tracker.redirect), nil
}

// brokenRedirect reports whether the connection that should be told has gone.
func (x *tracker) brokenRedirect() bool {
	return x.broken.Load() || x.redirect != 0 && x.target.killed.Load()
}

func clientTrackingInfo(c *conn, args [][]byte) (fsm.Reply, error) {
	x, flags, redirect := c.tracker, []string{"off"}, int64(-1)
	var prefixes []string
	if x != nil {
		flags, redirect, prefixes = []string{"on"}, x.redirect, x.prefixes
		for _, f := range []struct {
			set  bool
			name string
		}{{x.bcast, "bcast"}, {x.optIn, "optin"}, {x.optOut, "optout"},
			{x.noLoop, "noloop"}, {x.brokenRedirect(), "broken_redirect"}} {
			if f.set {
				flags = append(flags, f.name)
			}
		}
	}
	var m mapBuilder
	b := m.key("flags")
	b.Set(len(flags))
	for _, flag := range flags {
		b.BulkString(flag)
	}
	m.key("redirect").Int(redirect)
	m.key("prefixes").Append(bulkStrings(prefixes))
	return m.reply(), nil
}

// track notes what a part of a pipeline reads and changes. It has to come before the commands run, and what it returns after
// their replies are on their way: until then the client must not hear of changes, or it would keep an old copy.
func (c *conn) track(rows []*row, calls []fsm.Call) (done func()) {
	x := c.tracker
	if x == nil {
		return func() {}
	}
	sub := c.tracked.Load()
	sub.hold(false)
	var read [][]byte
	caches := !x.bcast && (!x.optIn || x.caching == "yes") && !(x.optOut && x.caching == "no")
	var changed [][]byte
	for i, row := range rows {
		if row.run != nil {
			continue
		}
		row.KeysIn(calls[i].Args, func(key []byte, _ fsm.KeyRange) {
			switch {
			case row.Writes(calls[i].Args):
				changed = append(changed, key)
			case caches:
				read = append(read, key)
			}
		})
	}
	x.caching = ""
	if len(read) > 0 {
		var index uint64
		if c.server.node != nil && !c.readOnly {
			index = c.server.node.Committed(c.ctx)
		}
		c.server.tracking.reads(x, read, index, c.server.settings.Load().trackedKeys)
	}
	if x.noLoop && len(changed) > 0 {
		c.server.tracking.changes(x, changed)
	}
	return func() {
		c.flush()
		c.server.tracking.hasRead(x)
		sub.release()
	}
}
