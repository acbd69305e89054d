package console

import (
	"net/http"
	"slices"
	"sync"
)

// actionHeader has an id that the page makes up for each action.
const actionHeader = "Holdfast-Action"

const (
	maxActionIDBytes = 64
	keptActionIDs    = 256 // a browser repeats a request at once, so few others lie in between
)

var errRepeated = &apiError{http.StatusServiceUnavailable,
	"UNCERTAIN the node had received this request before, and its answer to that was lost"}

// repeats recognizes an action that arrives twice. A browser sends a POST again by itself if a connection that it has used
// before breaks without an answer. The second run would end sessions that have begun meanwhile, and would report that
// there was nothing to do, or a refusal, although the first has taken effect.
type repeats struct {
	mu  sync.Mutex
	ids []string // oldest first
}

// note returns errRepeated if an action with this id has arrived lately. A request without an id is never refused.
func (r *repeats) note(id string) error {
	if id == "" || len(id) > maxActionIDBytes {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.Contains(r.ids, id) {
		return errRepeated
	}
	r.ids = append(r.ids[max(0, len(r.ids)+1-keptActionIDs):], id)
	return nil
}
