package read

import (
	"strings"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm/wire"
)

// summary is what CONFIG GET and INFO show of a state. Client libraries send both commands when they connect, so a node
// that replays its log, or cannot because its disk is full, shows the leader's summary instead of making them wait.
type summary struct {
	settings map[string]string
	keys     []status.Keys
}

// withSummary is the request of the Users RPC. Earlier releases ignore it.
var withSummary = []byte{1}

// Setting returns a replicated setting, and false if it was never set.
func (r *Reader) Setting(name string) (string, bool) {
	if state := r.ahead(); state != nil && state.settings != nil {
		value, ok := state.settings[strings.ToLower(name)]
		return value, ok
	}
	return r.Machine.Setting(name)
}

// Keys returns the key counts of database 0 and of each other database that has keys. While the node is loading, they are
// the leader's, or nil without those.
func (r *Reader) Keys() []status.Keys {
	if keys, loading := r.keysWhileLoading(); loading {
		return keys
	}
	return r.ownKeys()
}

// CannotTell reports whether the node is loading, and no leader answers in its place.
func (r *Reader) CannotTell() bool {
	keys, loading := r.keysWhileLoading()
	return loading && keys == nil
}

// keysWhileLoading reports whether the node is loading, and if so returns the leader's key counts, or nil without those.
func (r *Reader) keysWhileLoading() (keys []status.Keys, loading bool) {
	if !r.Replica.Loading() {
		r.leaderKeys.Store(nil)
		return nil, false
	}
	leader, _ := r.Leader.Current()
	if theirs := r.leaderKeys.Load(); theirs != nil && leader != "" && leader != r.NodeID {
		return *theirs, true
	}
	return nil, true
}

func (r *Reader) ownKeys() (all []status.Keys) {
	for db := range r.Machine.Databases() {
		if keys, expires := r.Machine.Keys(db); keys > 0 || db == 0 {
			ttl := time.Duration(r.Machine.MeanTTL(db, max(r.Clocks.Now(), r.Machine.Clock()))) * time.Millisecond
			all = append(all, status.Keys{DB: db, Keys: keys, Expires: expires, FieldExpires: r.Machine.FieldExpires(db), MeanTTL: ttl})
		}
	}
	return all
}

func (s summary) encode(e *wire.Encoder) {
	e.Uint(uint64(len(s.settings)))
	for name, value := range s.settings {
		e.String(name)
		e.String(value)
	}
	e.Uint(uint64(len(s.keys)))
	for _, k := range s.keys {
		for _, n := range []int{k.DB, k.Keys, k.Expires, k.FieldExpires} {
			e.Uint(uint64(n))
		}
		e.Uint(uint64(k.MeanTTL))
	}
}

// decodeSummary decodes what summary.encode has written. It returns the zero value if that is absent or malformed.
func decodeSummary(d *wire.Decoder) summary {
	s := summary{settings: map[string]string{}}
	for range d.Count() {
		name := d.String()
		s.settings[name] = d.String()
	}
	for range d.Count() {
		s.keys = append(s.keys, status.Keys{
			DB: int(d.Uint()), Keys: int(d.Uint()), Expires: int(d.Uint()), FieldExpires: int(d.Uint()), MeanTTL: time.Duration(d.Uint()),
		})
	}
	if d.Err != nil {
		return summary{}
	}
	return s
}
