package resp

import (
	"strconv"
	"time"

	"holdfast/fsm"
)

// watch is a connection's state of WATCH. The replicated keyspace records the watched keys under a number, and the
// connection passes that number along with its EXEC.
type watch struct {
	env  *environment
	id   uint64                  // the number under which the keyspace watches the keys; 0 if it watches none
	keys map[watchedKey]struct{} // the watched keys; empty if id is 0
	lost bool                    // a watch has ended although the client did not ask for that, so the next EXEC has to abort

	// incarnation identifies the agent's registration under which the first key is watched. It is 0 at a node.
	incarnation uint64
}

// watchedKey is a key that a client watches. CLIENT LIST and INFO count them.
type watchedKey struct {
	db  uint8
	key string
}

// add records the keys of a WATCH that store has accepted.
func (w *watch) add(store Store, db uint8, keys [][]byte) {
	if w.keys == nil {
		w.keys = map[watchedKey]struct{}{}
		w.incarnation = incarnationOf(store)
	}
	for _, key := range keys {
		w.keys[watchedKey{db, string(key)}] = struct{}{}
	}
}

// isLost reports whether EXEC has to abort without asking the keyspace. The keyspace drops an agent's watches when its
// registration expires, and would take a further WATCH under the next registration for the client's first.
func (w *watch) isLost(store Store) bool {
	return w.lost || w.incarnation != 0 && w.incarnation != incarnationOf(store)
}

// incarnationOf returns the number of the present registration of an agent's Store, or of the one that it wraps. It
// returns 0 if there is none, and at a node, whose registration lasts as long as its process.
func incarnationOf(store Store) uint64 {
	if wrapper, ok := store.(interface{ Unwrap() Upstream }); ok {
		store = wrapper.Unwrap()
	}
	if registered, ok := store.(interface{ Incarnation() uint64 }); ok {
		return registered.Incarnation()
	}
	return 0
}

// take resets the watch and returns its number, or 0 if there was none. The caller has to end the watch in the
// keyspace.
func (w *watch) take() uint64 {
	number := w.id
	*w = watch{env: w.env}
	return number
}

// end does what UNWATCH does. store must be the Store to which the WATCH was sent.
func (w *watch) end(store Store) {
	number := w.take()
	w.forget(store, number)
}

// lose ends the watch although the client still counts on it, so the client's next EXEC will abort.
func (w *watch) lose(store Store) {
	if w.id != 0 {
		w.end(store)
		w.lost = true
	}
}

// forget ends the watch with this number in the keyspace. It does so in the background, which is safe because the next
// WATCH uses another number.
func (w *watch) forget(store Store, number uint64) {
	env := w.env
	upstream, atAgent := store.(Upstream)
	if number == 0 || atAgent && env.stopping.Load() {
		// A stopping agent need not send UNWATCH, because the cluster drops its watches together with its registration.
		return
	}
	env.wg.Go(func() {
		call := [][]byte{[]byte("UNWATCH"), strconv.AppendUint(nil, number, 10)}
		for {
			_, err := store.Write(env.background, []fsm.Request{requestOf(serverCall(call))}, env.cfg.GroupBytes)
			isLockedOut := atAgent && !upstream.LoggedIn()
			if err == nil || env.stopping.Load() || isLockedOut {
				return // giving up on UNWATCH is safe, because the cluster drops the watch when this process's registration ends
			}
			select {
			case <-time.After(time.Second):
			case <-env.draining.Done():
			}
		}
	})
}
