package resp

import (
	"slices"
	"sync"

	"holdfast/fsm"
)

// ownRequests are those that a tracking connection has sent for the commands that run now. The name of a key does not tell whose
// change it is, because another client may write the same key meanwhile.
type ownRequests struct {
	mu  sync.Mutex // not that of tracking, for which a Store must not wait
	ids map[fsm.RequestID]bool
}

// add notes for consecutive requests whether each counts as the connection's own.
func (o *ownRequests) add(id fsm.RequestID, own []bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.ids == nil {
		o.ids = map[fsm.RequestID]bool{}
	}
	for _, isOwn := range own {
		o.ids[id] = isOwn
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

// claim has the Store report the ids of requests, if tracking needs them.
func (s *subscriptions) claim(group []fsm.Request) {
	x := s.tracker
	if x == nil || !x.claims {
		return
	}
	own := make([]bool, len(group))
	for i, request := range group { // the Store may begin a group at any of them
		own[i] = !x.bcast || !x.scripted || !mayRunScript(request) // for BCAST in Redis 7.0, a script is another client
		group[i].OnSend = func(first fsm.RequestID, count int) { x.own.add(first, own[i:i+count]) }
	}
}

func mayRunScript(request fsm.Request) bool {
	return request.Stage.Number != 0 || slices.ContainsFunc(request.Calls, func(call fsm.Call) bool {
		cmd, err := fsm.Lookup(call.Args)
		return err == nil && cmd.Group == "scripting"
	})
}

// hides reports whether NOLOOP hides a change. Only a script is expected to change keys that it does not name.
func (x *tracker) hides(key string, author fsm.RequestID) bool {
	return x.noLoop && (x.using[key] != 0 || x.hidesAny) && x.own.has(author)
}
