package resp

import (
	"sync"

	"holdfast/fsm"
)

// ownRequests are those that a connection with NOLOOP has sent for the commands that run now. The name of a key does not tell whose
// change it is, because another client may write the same key meanwhile.
type ownRequests struct {
	mu  sync.Mutex // not that of tracking, for which a Store must not wait
	ids map[fsm.RequestID]bool
}

func (o *ownRequests) add(id fsm.RequestID, count int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.ids == nil {
		o.ids = map[fsm.RequestID]bool{}
	}
	for range count {
		o.ids[id] = true
		id.Seq++
	}
}

func (o *ownRequests) has(id fsm.RequestID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.ids[id]
}

func (o *ownRequests) reset() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.ids = nil
}

// claim has the Store report the ids of requests, if NOLOOP needs them.
func (s *subscriptions) claim(group []fsm.Request) {
	x := s.tracker
	if x == nil || !x.hidesOwn {
		return
	}
	add := x.own.add
	for i := range group { // the Store may begin a group at any of them
		group[i].OnSend = add
	}
}

// isOwn reports whether NOLOOP hides a change. It hides none of a key that the command does not name, since the client may not
// know of that, as of a session that a login displaces.
func (x *tracker) isOwn(key string, author fsm.RequestID) bool {
	return x.noLoop && x.using[key] && x.own.has(author)
}
