package resp

import (
	"strconv"
	"time"

	"holdfast/fsm"
)

// watch is a connection's side of WATCH. The keyspace watches the keys, under a number that EXEC names.
type watch struct {
	env  *environment
	id   uint64                  // that number; 0 if the keyspace watches nothing
	keys map[watchedKey]struct{} // empty if id is 0
	lost bool                    // a watch has ended without the client's asking, so the next EXEC has to abort
}

// watchedKey is a key that a client watches. CLIENT LIST and INFO count them.
type watchedKey struct {
	db  uint8
	key string
}

func (w *watch) add(db uint8, keys [][]byte) {
	if w.keys == nil {
		w.keys = map[watchedKey]struct{}{}
	}
	for _, key := range keys {
		w.keys[watchedKey{db, string(key)}] = struct{}{}
	}
}

// take returns the number, or 0, and leaves it to the caller to end the watch in the keyspace.
func (w *watch) take() uint64 {
	number := w.id
	*w = watch{env: w.env}
	return number
}

// end is UNWATCH, in the Store that has had the WATCH.
func (w *watch) end(store Store) {
	number := w.take()
	w.forget(store, number)
}

// lose is end for a client that still counts on its watch.
func (w *watch) lose(store Store) {
	if w.id != 0 {
		w.end(store)
		w.lost = true
	}
}

// forget ends a watch in the keyspace. This happens in the background, because the next WATCH uses another number and so cannot be
// affected.
func (w *watch) forget(store Store, number uint64) {
	env := w.env
	upstream, atAgent := store.(Upstream)
	if number == 0 || atAgent && env.stopping.Load() { // an agent's watches end with its registration
		return
	}
	env.wg.Go(func() {
		call := [][]byte{[]byte("UNWATCH"), strconv.AppendUint(nil, number, 10)}
		for {
			_, err := store.Write(env.background, []fsm.Request{{Calls: []fsm.Call{{Args: call}}}}, env.cfg.GroupBytes)
			isLockedOut := atAgent && !upstream.LoggedIn()
			if err == nil || env.stopping.Load() || isLockedOut {
				return // otherwise the watches are dropped together with the incarnation
			}
			select {
			case <-time.After(time.Second):
			case <-env.draining.Done():
			}
		}
	})
}
