package sim

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// fullStore runs users, a visitor with a cart, a crawler and a cache through an agent, against a small maxmemory.
type fullStore struct {
	*street
	crowd
	policy   sync.RWMutex // held exclusively to change the policies, so that a request knows which ones it has met
	evicts   bool         // ANONYMOUS evict is in force
	cached   atomic.Int64 // the cache's keys, of which none may be removed under noeviction
	refusals atomic.Int64
}

// sessionOf returns a session with padding bytes of data, and with a user unless that is "".
func sessionOf(user string, padding int) string {
	return fmt.Sprintf(`{"u":%q,"data":"%s"}`, user, strings.Repeat("x", padding))
}

var storedMark = regexp.MustCompile(`,"holdfast_mark":"\w+"`)

// client runs step again and again on a connection of its own, each time under unchanged policies.
func (f *fullStore) client(pause time.Duration, step func(c *respClient)) {
	c := f.dial(f.agent.ip)
	f.conns = append(f.conns, c)
	f.repeat(pause, func() {
		for !f.policy.TryRLock() { // virtual time stands still while a goroutine waits for a mutex
			time.Sleep(10 * time.Millisecond)
		}
		defer f.policy.RUnlock()
		step(c)
	})
}

// save writes a key, and reports whether that has worked. Only a write that needs room may get OOM.
func (f *fullStore) save(c *respClient, what, key, value string, mayRefuse bool) bool {
	_, err := c.do("SET", key, value, "EX", "9999")
	if err != nil && mayRefuse && strings.HasPrefix(err.Error(), "OOM") {
		f.refusals.Add(1)
	} else if err != nil {
		f.fail(what, "%s got %v, with ANONYMOUS evict %v", key, err, f.evicts)
	}
	return err == nil
}

// user logs in, saves, and logs out by saving the session without its user. It finds each value that it has stored.
func (f *fullStore) user(name string, dice *rand.Rand) func(*respClient) {
	var key, value string
	logins := 0
	return func(c *respClient) {
		if key == "" {
			logins++
			if id, first := fmt.Sprint("s:", name, "n", logins), sessionOf(name, 200); f.save(c, "a login", id, first, !f.evicts) {
				key, value = id, first
			}
			return
		}
		if got, err := c.do("GET", key); storedMark.ReplaceAllString(got, "") != value {
			f.fail("a user's session", "%s is %.40q (%v)", key, got, err)
		}
		if dice.IntN(8) == 0 {
			f.save(c, "a logout", key, sessionOf("", len(value)+dice.IntN(100)-50), false)
			if left, _ := c.do("SESSION", "COUNT", name); left != "0" {
				f.fail("a logout", "%s has %s sessions left", name, left)
			}
			key = ""
		} else if next := sessionOf(name, 100+dice.IntN(300)); f.save(c, "a save", key, next, !f.evicts && len(next) > len(value)) {
			value = next
		}
	}
}

func (f *fullStore) start() {
	for i := range 6 {
		f.client(150*time.Millisecond, f.user(fmt.Sprint("u", i), f.dice(uint64(10+i))))
	}
	f.client(300*time.Millisecond, func(c *respClient) {
		for _, key := range []string{"s:cart", "s:idle", "s:sealed"} {
			if exists, _ := c.do("EXISTS", key); exists != "1" {
				f.fail("a session", "%s is gone", key)
			}
		}
		c.do("GET", "s:cart")
	})
	crawled := 0
	f.client(15*time.Millisecond, func(c *respClient) {
		crawled++
		f.save(c, "a new visitor", fmt.Sprint("s:", crawled), sessionOf("", 600), !f.evicts)
	})
	f.client(200*time.Millisecond, func(c *respClient) {
		if n := f.cached.Load(); n < 100 && f.save(c, "a cache", fmt.Sprint("cache:", n), strings.Repeat("x", 200), true) {
			f.cached.Add(1)
		}
	})
}

// change sets the policies while no request is in flight.
func (f *fullStore) change(anonymous, eviction string) {
	for !f.policy.TryLock() {
		time.Sleep(time.Millisecond)
	}
	defer f.policy.Unlock()
	f.admin("CONFIG", "SET", "maxmemory-policy", "noeviction")
	f.admin("POLICY", "SET", "s:", "ANONYMOUS", anonymous)
	f.admin("EXPIRE", "s:cart", "9999") // without the policy, the visitor's reads were recorded up to 30 s late
	f.admin("CONFIG", "SET", "maxmemory-policy", eviction)
	f.evicts = anonymous == "evict"
	f.Note("ANONYMOUS %s, %s", anonymous, eviction)
}

// A crawler fills the memory again and again, while leaders die and the policies change. Under ANONYMOUS evict, all
// writes of sessions work. Without it, logouts and saves that do not grow still work. Nothing else is ever lost.
func TestFullStore(t *testing.T) {
	t.Parallel()
	for run := range uint64(need.Count(1, 20)) {
		seed := harness.Seed(t) + run
		simulate(t, func(t *testing.T) { inStreet(t, seed, func(s *street) { (&fullStore{street: s}).run() }) })
	}
}

func (f *fullStore) run() {
	f.admin("POLICY", "SET", "s:", "USER", "@json.u", "FENCE", "2s", "MARK", "logout")
	f.admin("POLICY", "SET", "", "EVICT", "never") // a maxmemory-policy would evict users, since all the crawler's sessions are young
	f.admin("MSET", "s:cart", sessionOf("", 50), "s:idle", sessionOf("idle", 50), "s:sealed", "not JSON")
	f.admin("CONFIG", "SET", "maxmemory", "160000")
	dice := f.dice(1)
	f.change("evict", "noeviction")
	f.start()
	for round := range 6 {
		time.Sleep(3*time.Second + upTo(dice, time.Second))
		leader := f.leader()
		if dice.IntN(2) == 0 {
			f.admin("SAVE") // the leader then restarts from a snapshot
		}
		leader.kill(dice.IntN(2) == 0)
		time.Sleep(time.Second)
		f.revive(leader)
		f.Ready()
		if round%3 == 1 {
			f.change("keep", "noeviction")
		} else {
			f.change("evict", []string{"noeviction", "allkeys-lru", "volatile-ttl", "allkeys-random"}[dice.IntN(4)])
		}
	}
	f.stop()
	for n := range f.cached.Load() {
		if f.admin("EXISTS", fmt.Sprint("cache:", n)) != "1" {
			f.fail("the cache", "its key %d is gone", n)
		}
	}
	if memory := f.leader().node().Status().Memory; f.refusals.Load() == 0 || memory.Used < memory.Limit*9/10 {
		f.fail("the test", "memory was not full: %+v", memory)
	}
	f.agree()
}
