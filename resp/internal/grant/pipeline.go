package grant

import (
	"time"

	"holdfast/fsm"
)

// pipeline maps a client's requests to the requests that are sent in their place, which lack the local touches and have
// GRANT commands added.
type pipeline struct {
	steps      []step
	sent       []fsm.Request
	candidates []candidate
	open       int // index of the first candidate for which no GRANT has been added to sent yet
}

// step says where the reply to one of the client's requests comes from.
type step struct {
	local fsm.Reply // the reply if the request is a local touch; otherwise nil
	sent  int       // index of the request in pipeline.sent, unless it is a local touch
}

// candidate is a command of a pipeline that may yield a grant for its key.
type candidate struct {
	slot          *slot
	key           []byte
	sent, grantAt int  // indexes of the command and of its GRANT in pipeline.sent
	isGet         bool // the command is a GET, so its reply is the key's value
	invalidated   bool // a later command of the same pipeline invalidates the grant
	granted       bool // the replies have yielded a grant, so cachedGrant is filled in
	cachedGrant   cachedGrant
}

// BeginPipeline begins a Use for a client's pipeline, which has one command in each request. It returns the requests to
// send in place of group: they lack the local touches, and have a GRANT behind the commands that may yield one. The
// caller must end the Use with EndPipeline.
//
// The first request is always sent, so that any reply from the Store answers at least one of the client's commands. The
// caller should therefore answer leading touches with Answer first.
func (m *Cache) BeginPipeline(c Client, group []fsm.Request) (Use, []fsm.Request) {
	u := m.lock()
	t := u.table
	if t == nil {
		return u, group
	}
	defer t.mu.Unlock()
	p, now := &u.pipeline, time.Now()
	p.steps, p.sent = make([]step, len(group)), make([]fsm.Request, 0, len(group)+1)
	for i, r := range group {
		var reply fsm.Reply
		reply, r.NeedsLog = t.answer(c.User(), &r, now)
		if reply != nil && i > 0 && t.slotOf(r.Calls[0].Args[1]).requestedAt != u.tick {
			// Answer the touch from its grant, unless an earlier read of its key in this pipeline may show a newer
			// state.
			p.steps[i].local = reply
		} else {
			p.steps[i].sent = u.send(c, r, now)
		}
	}
	p.sendGrant(c)
	for i := range p.candidates {
		p.candidates[i].invalidated = p.candidates[i].slot.requestedAt != u.tick
	}
	return u, p.sent
}

// Rewrites reports whether BeginPipeline may have returned other requests than it was given.
func (u Use) Rewrites() bool { return u.table != nil }

// send appends one of the client's requests to pipeline.sent, and returns its index there. Consecutive reads of one
// database share a GRANT, which is added before the next write, because the Store may answer only the requests before
// that write.
func (u Use) send(c Client, r fsm.Request, now time.Time) (place int) {
	p, call := &u.pipeline, r.Calls[0]
	if p.open < len(p.candidates) && (!r.Read || call.DB != p.candidates[p.open].cachedGrant.db) {
		p.sendGrant(c)
	}
	place = len(p.sent)
	p.sent = append(p.sent, r)
	asks, isGet := u.table.isCandidate(c, call)
	if !asks || !r.Read {
		u.invalidateGrants(&r)
	}
	if !asks {
		return place
	}
	if p.candidates == nil {
		p.candidates = make([]candidate, 0, len(p.steps))
	}
	s := u.table.slotOf(call.Args[1])
	s.requestedAt = u.tick
	begun := cachedGrant{db: call.DB, user: c.User(), sent: now, tick: u.tick}
	p.candidates = append(p.candidates, candidate{slot: s, key: call.Args[1], sent: place, isGet: isGet, cachedGrant: begun})
	if !r.Read {
		p.sendGrant(c)
	}
	return place
}

// isCandidate reports whether a command may yield a grant, and whether it is a GET. The candidates are the reads that
// session stores use, each of which counts as an access to the key, as the touch would. HSET and HMSET are candidates
// too, because Spring Session writes the time of access between its read and its touch: that write invalidates the
// read's grant, and yields one for the state that it leaves.
func (t *table) isCandidate(c Client, call fsm.Call) (asks, isGet bool) {
	if len(call.Args) < 2 || !t.prefixes.Match(call.Args[1]) || len(call.Args[1]) > maxKeyBytes || call.NoTouch || c.ReadsStale() {
		return false, false
	}
	cmd, err := fsm.Lookup(call.Args)
	if err != nil {
		return false, false
	}
	switch cmd.Name {
	case "GET", "HGET", "HMGET", "HGETALL", "HSET", "HMSET":
		return true, cmd.Name == "GET"
	}
	return false, false
}

// sendGrant appends one GRANT for all candidates that have none yet, if there are any.
func (p *pipeline) sendGrant(c Client) {
	open := p.candidates[p.open:]
	if len(open) == 0 {
		return
	}
	args := append(make([][]byte, 0, 2+len(open)), []byte(fsm.GrantName), c.Rights())
	for i := range open {
		open[i].grantAt = len(p.sent)
		args = append(args, open[i].key)
	}
	p.sent = append(p.sent, fsm.Request{Read: true, Calls: []fsm.Call{{DB: open[0].cachedGrant.db, Args: args}}})
	p.open = len(p.candidates)
}

// EndPipeline ends a Use from BeginPipeline. replies are the Store's replies to a prefix of the requests that were
// sent. It returns the replies to the corresponding prefix of the client's requests, and how many of those were local
// touches.
func (u Use) EndPipeline(replies []fsm.Reply) (merged []fsm.Reply, local int) {
	u.end(replies)
	if u.table == nil {
		return replies, 0
	}
	merged = make([]fsm.Reply, 0, len(u.pipeline.steps))
	for _, s := range u.pipeline.steps {
		switch {
		case s.local != nil:
			merged = append(merged, s.local)
			local++
		case s.sent < len(replies):
			merged = append(merged, replies[s.sent])
		default:
			return merged, local
		}
	}
	return merged, local
}

// learn fills in the grants of the candidates from the replies to pipeline.sent. It needs no lock.
func (p *pipeline) learn(replies []fsm.Reply) {
	var memory [32]fsm.Grant
	var grants []fsm.Grant // what remains of the current GRANT's reply, beginning with the grant of candidate i
	for i := range p.candidates {
		a := &p.candidates[i]
		if a.grantAt >= len(replies) {
			return
		}
		if i == 0 || a.grantAt != p.candidates[i-1].grantAt {
			grants = fsm.AppendGrants(memory[:0], replies[a.grantAt])
		}
		if len(grants) == 0 {
			continue
		}
		a.cachedGrant.grant, grants = grants[0], grants[1:]
		reply := replies[a.sent]
		value := reply.Payload()
		if a.invalidated || a.cachedGrant.grant.Deadline == 0 || reply.IsError() || a.isGet && value == nil {
			continue
		}
		a.cachedGrant.key = string(a.key)
		a.granted = true
		if a.isGet {
			a.cachedGrant.value = digest(value)
		}
	}
}

// remember stores the pipeline's new grants in their keys' slots of the Cache, and clears the slot of each candidate
// command that has yielded no grant. If another command for a slot has overlapped the pipeline, the new grant is not
// stored. Of two overlapping reads either may have seen the later state, so the slot then keeps its grant only if the
// new one agrees with it on key, value and deadline. The caller holds mu.
func (u Use) remember() {
	for _, a := range u.pipeline.candidates {
		was := &a.slot.cachedGrant
		switch {
		case !a.granted:
			*was = cachedGrant{}
		case !a.slot.since(u.tick):
			*was = a.cachedGrant
		case was.key != a.cachedGrant.key || was.db != a.cachedGrant.db || was.value != a.cachedGrant.value || was.grant.Deadline != a.cachedGrant.grant.Deadline:
			*was = cachedGrant{}
		}
	}
}
