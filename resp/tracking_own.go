package resp

import (
	"slices"
	"sync"

	"holdfast/fsm"
)

// ownRequests has the ids of the requests that a tracking connection has sent for its running commands. They identify
// the connection's own changes, which the name of a key cannot, because another client may write the same key
// meanwhile.
type ownRequests struct {
	mu  sync.Mutex // separate from tracking.mu, because the Store calls add and must not wait for that lock
	ids map[fsm.RequestID]bool
}

// add records consecutive request ids, beginning with id. own says for each whether its changes count as the
// connection's own.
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

// recordOwnRequests returns the group to pass to the Store. If the connection's tracker has to recognize its own
// changes, that is a copy whose OnSend callbacks also record the ids that the Store gives to the requests.
func (s *subscriptions) recordOwnRequests(group []fsm.Request) []fsm.Request {
	x := s.tracker
	if x == nil || !x.recordsOwn {
		return group
	}
	group = slices.Clone(group) // the caller may submit its requests again, and their callbacks must not accumulate
	own := make([]bool, len(group))
	// Set OnSend on each request, because the Store may split the group, and calls OnSend only for the first request of
	// each part.
	for i, request := range group {
		// With BCAST, Redis 7.0 treats a script's writes as another client's, so NOLOOP does not hide them.
		own[i] = !x.bcast || !x.scripted || !mayRunScript(request)
		group[i].OnSend = func(first fsm.RequestID, count int) {
			x.own.add(first, own[i:i+count])
			if request.OnSend != nil {
				request.OnSend(first, count)
			}
		}
	}
	return group
}

func mayRunScript(request fsm.Request) bool {
	return request.Stage.Number != 0 || slices.ContainsFunc(request.Calls, func(call fsm.Call) bool {
		cmd, err := fsm.Lookup(call.Args)
		return err == nil && cmd.Group == "scripting"
	})
}

// hides reports whether NOLOOP suppresses the invalidation of key. That requires that author, the id of the request
// that changed the key, is one of the connection's own. It also requires that the running commands name the key or
// include a script, since only a script is expected to change keys that it does not name.
func (x *tracker) hides(key string, author fsm.RequestID) bool {
	return x.noLoop && (x.using[key] != 0 || x.hidesAny) && x.own.has(author)
}
