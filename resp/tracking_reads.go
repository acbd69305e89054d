package resp

import (
	"slices"

	"holdfast/fsm"
)

// keyUse says what the commands that run now do with a key. Any write among them counts, since it may change keys that it does not name.
type keyUse uint8

const (
	namedKey        keyUse = 1 << iota
	readBeforeWrite        // the client may have a copy from before one of the writes
	readAfterWrite         // it may get a copy from after one
)

// track notes what a part of a pipeline reads and changes. It has to come before the commands run, and what it returns after
// their replies are on their way: until then the client must not hear of changes, or it would keep an old copy.
func (c *conn) track(rows []*row, calls []fsm.Call) (done func()) {
	x := c.subs.tracker
	if x == nil {
		return func() {}
	}
	read := x.begin(rows, calls)
	if len(read) > 0 {
		var index uint64
		if !c.readOnly {
			index = c.server.role.Committed(c.ctx)
		}
		c.server.tracking.reads(x, read, index)
	}
	return func() { c.server.tracking.end(x) }
}

// begin holds back the invalidations of the keys that commands use, until tracking.end. It returns the keys that the client may keep.
func (x *tracker) begin(rows []*row, calls []fsm.Call) (read map[string]bool) {
	x.sub.hold(false)
	firstWrite, lastWrite := writeSpan(rows, calls)
	read = map[string]bool{}
	using, usingAny := map[string]keyUse{}, false
	for i, row := range rows {
		if row.full == "client|caching" { // in a transaction, its handler runs only after the reads
			x.caching = x.caching || x.checkCaching(calls[i].Args[2]) == nil
		}
		if row.run != nil {
			continue
		}
		named := false
		tracked := x.tracksReads() && row.isCacheable()
		use := namedKey
		if tracked && i <= lastWrite {
			use |= readBeforeWrite
		}
		if tracked && i >= firstWrite {
			use |= readAfterWrite
		}
		row.KeysIn(calls[i].Args, func(key []byte, _ fsm.KeyRange) {
			using[string(key)] |= use
			named = true
			if tracked {
				read[string(key)] = true
			}
		})
		usingAny = usingAny || x.bcast && (!named || row.hasOtherKeys())
	}
	x.claims = x.noLoop || len(read) > 0
	x.scripted = slices.ContainsFunc(rows, (*row).isScripting)
	hidesAny := x.scripted && (x.upstream == nil || x.upstream.Status().Version >= fsm.VersionExactAuthors)
	x.all.begin(x, using, usingAny, hidesAny)
	return read
}

// writeSpan returns the positions of the first and the last command that may write. A transaction runs those of this package at its end.
func writeSpan(rows []*row, calls []fsm.Call) (first, last int) {
	first, last = len(rows), -1
	for i, row := range rows {
		switch {
		case row.run != nil:
			last = len(rows)
		case row.Writes(calls[i].Args):
			first, last = min(first, i), max(last, i)
		}
	}
	return first, last
}

// isCacheable reports whether a client may keep the reply to a command. PFCOUNT reads although it may write. Redis 7.0 tracks
// all declared keys of a script that reads anything, and only the node that runs a script sees whether it does.
func (r *row) isCacheable() bool { return r.Flags&fsm.ReadOnly != 0 || r.isScripting() }

func (r *row) isScripting() bool { return r.Group == "scripting" }

func (x *tracker) tracksReads() bool {
	switch {
	case x.optIn:
		return x.caching
	case x.optOut:
		return !x.caching
	}
	return !x.bcast
}

// endCaching follows each command of a connection that tracks keys. As in Redis, CLIENT CACHING holds for the next command other
// than CLIENT, or for the next transaction. That command therefore shares no batch with those behind it.
func (c *conn) endCaching(row *row) {
	if !c.subs.tracker.caching || c.multi != nil || row != nil && row.Container == "CLIENT" {
		return
	}
	c.runBatch()
	c.subs.tracker.caching = false
}

// invalidateTransaction is for a transaction that has turned tracking on, or changed its options. Its reads have run before that, and a
// change may have come in between, so the client is told behind the reply to keep none of their values.
func (c *conn) invalidateTransaction(t *transaction) {
	endEarlier := c.subs.afterReply
	end := c.track(t.rows, t.calls)
	c.subs.afterReply = func() {
		endEarlier()
		end()
	}
	tracking := &c.server.tracking
	tracking.mu.Lock()
	defer tracking.mu.Unlock()
	c.subs.tracker.sendAll()
}
