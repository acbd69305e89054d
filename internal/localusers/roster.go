package localusers

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"
)

const (
	// memberLifetime is how long an account counts as a member of a listed group. After half of it, the next connection
	// has the membership looked up in the background, so that a busy application never waits for that.
	memberLifetime = 10 * time.Second

	// refusalLifetime is how long a refusal is repeated without a new lookup.
	refusalLifetime = time.Second

	// maxLookups limits the concurrent lookups for accounts that are not admitted, and maxVerdicts the refusals that are
	// remembered. One user can connect under thousands of subordinate uids.
	maxLookups  = 4
	maxVerdicts = 1000
)

// roster decides whether a List names an account. It caches what the directory says, because a lookup can take a
// process and a round trip to a server. It is safe for concurrent use.
type roster struct {
	directory directory
	known     atomic.Pointer[ids] // never nil; a name that has been resolved keeps its number

	lookups singleflight.Group // by uid
	slots   chan struct{}      // has an element for each lookup that counts against maxLookups

	mu       sync.Mutex
	verdicts map[uint32]verdict // by uid
}

// verdict is the result of looking up an account that the list does not name itself.
type verdict struct {
	isMember bool   // the account is in a listed group
	name     string // the account's name, or its number if the name cannot be an entry of a List
	at       time.Time
}

func newRoster(list List, d directory) *roster {
	r := &roster{directory: d, slots: make(chan struct{}, maxLookups), verdicts: map[uint32]verdict{}}
	r.known.Store(new(ids{unresolved: list.entries()}.resolve(d)))
	return r
}

// knows reports whether an account is admitted by what has been looked up already. It never blocks.
func (r *roster) knows(a account) bool {
	known := r.known.Load()
	if slices.Contains(known.users, a.uid) || known.hasGroup(a.gids) {
		return true
	}
	last := r.lastVerdict(a.uid)
	age := time.Since(last.at)
	if last.isMember && age > memberLifetime/2 {
		r.startLookup(a.uid)
	}
	return last.isMember && age < memberLifetime
}

// decide reports whether an account is admitted, and returns the entry that would admit it. It refuses if ctx ends
// before the directory has answered.
func (r *roster) decide(ctx context.Context, a account) (admitted bool, entry string) {
	if time.Since(r.lastVerdict(a.uid).at) >= refusalLifetime {
		select {
		case <-r.startLookup(a.uid):
		case <-ctx.Done():
			return false, formatID(a.uid)
		}
	}
	if name := r.lastVerdict(a.uid).name; name != "" {
		return r.knows(a), name
	}
	return r.knows(a), formatID(a.uid)
}

func (r *roster) lastVerdict(uid uint32) verdict {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.verdicts[uid]
}

// startLookup renews the verdict on an account unless that is in progress. The channel receives a value afterwards.
func (r *roster) startLookup(uid uint32) <-chan singleflight.Result {
	return r.lookups.DoChan(formatID(uid), func() (any, error) {
		last := r.lastVerdict(uid)
		if !last.isMember {
			r.slots <- struct{}{}
			defer func() { <-r.slots }()
		}
		r.remember(uid, r.lookUp(uid, last))
		return nil, nil
	})
}

// lookUp asks the directory about an account. If the directory fails to answer, the last verdict stands, so that its
// outage neither admits a new account nor locks the application out.
func (r *roster) lookUp(uid uint32, last verdict) verdict {
	known := r.known.Load()
	if len(known.unresolved) > 0 {
		r.known.CompareAndSwap(known, new(known.resolve(r.directory)))
		known = r.known.Load()
	}
	v := verdict{name: r.directory.name(uid)}
	if list, _ := Parse(v.name); !slices.Equal(list.entries(), List{v.name}) {
		v.name = formatID(uid)
	}
	if len(known.groups) > 0 {
		gids, err := r.directory.groupsOf(uid)
		hasFailed := err != nil && !errors.Is(err, ErrUnknown)
		v.isMember = known.hasGroup(gids) || hasFailed && last.isMember
	}
	v.at = time.Now()
	return v
}

func (r *roster) remember(uid uint32, v verdict) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.verdicts) >= maxVerdicts {
		maps.DeleteFunc(r.verdicts, func(_ uint32, old verdict) bool { return !old.isMember })
	}
	r.verdicts[uid] = v
}
