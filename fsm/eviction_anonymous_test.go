package fsm

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"holdfast/fsm/session"
	"holdfast/test/kit/need"
)

func (m *versioned) limitTo(bytes int) { m.do(fmt.Sprint("CONFIG|SET|maxmemory|", bytes)) }

// save stores a session of about 300 bytes, with a user unless that is "".
func (m *versioned) save(key, user string) string {
	return m.do(fmt.Sprintf(`SET|%s|{"u":%q,"data":"%s"}|EX|86400`, key, user, strings.Repeat("x", 300)))
}

// crawl stores the anonymous sessions s:FROM and following, one in each millisecond, and returns the first error.
func (m *versioned) crawl(from, count int) string {
	for i := range count {
		m.now++
		if reply := m.save(fmt.Sprint("s:", from+i), ""); reply != "+OK" {
			return reply
		}
	}
	return ""
}

// visit reads a key outside the log, and replicates the read as a node does.
func (m *versioned) visit(key string) { m.visitIn(0, key) }

func (m *versioned) visitIn(db uint8, key string) {
	calls := []Call{{DB: db, Args: requestOf("GET|" + key).Calls[0].Args}}
	for seen := range m.Unseen(m.now, calls, false) {
		m.in(db, seen[0])
	}
	m.Read(m.now, 1, calls)
	for _, call := range m.TakeReads() {
		m.in(call.DB, Request{Calls: []Call{call}})
	}
}

func (m *versioned) exists(key string) bool { return m.do("EXISTS|"+key) == ":1" }

// crawledStore returns a machine with one user, in which the sessions s:0 and following have filled the memory.
func crawledStore(t *testing.T) *versioned { return crawledUnder(t, LatestVersion, "evict") }

func crawledUnder(t *testing.T, v Version, anonymous string) *versioned {
	m := newVersioned(v)
	m.do("POLICY|SET|s:|USER|@json.u|SHAPE|[0-9a-z]{1,9}|FENCE|1m|ANONYMOUS|" + anonymous)
	m.limitTo(100_000)
	m.save("s:ada", "ada")
	if refusal := m.crawl(0, 400); refusal != "" || m.exists("s:0") || !m.exists("s:399") {
		t.Fatalf("the crawler got %q, and left %s keys", refusal, m.do("DBSIZE"))
	}
	return m
}

// modelSession is what TestAnonymousEvictionOrder knows about a session without a user.
type modelSession struct {
	used   Millis
	unread bool
}

// rank orders sessions for eviction at the time now: idle unread ones, other idle ones, young unread ones if most sessions
// are unread, and other young ones.
func (s modelSession) rank(now Millis, mostAreUnread bool) Millis {
	const class = 1 << 50
	young, lastUse := s.used+session.YoungMillis > now, s.used
	if !s.unread {
		lastUse -= session.UseSlack
	}
	switch {
	case young && s.unread && mostAreUnread:
		return 2*class + lastUse
	case young:
		return 3*class + lastUse
	case s.unread:
		return lastUse
	}
	return class + lastUse
}

// Whatever is written, read and logged out, sessions are evicted in exactly the documented order, in any database and also at
// a node that has restored a snapshot. Under ANONYMOUS unread, no session goes that has been read or has had a user.
func TestAnonymousEvictionOrder(t *testing.T) {
	for run := range uint64(need.Count(2, 40)) {
		seed := need.Seed(t) + run
		dice, m := rand.New(rand.NewPCG(seed, 1)), newVersioned(LatestVersion)
		m.do("POLICY|SET|s:|USER|@json.u|ANONYMOUS|evict;POLICY|SET|t:|USER|@json.u|ANONYMOUS|unread;POLICY|SET|keep:|USER|@json.u")
		m.do(`CONFIG|SET|notify-keyspace-events|Ee;SET|s:first|{"u":1};SET|t:first|{"u":1};MOVE|t:first|1;SET|t:second|{"u":1}`)
		m.limitTo(90_000)
		evictable, evicted := map[string]modelSession{}, 0 // by database and key
		pace := []int{400, 15_000}[run%2]                  // the second makes most sessions idle
		for step := range 3000 {
			m.now += Millis(1 + dice.IntN(pace))
			db, key := uint8(dice.IntN(2)), fmt.Sprint([]string{"s:", "t:"}[dice.IntN(2)], dice.IntN(150))
			place, user := fmt.Sprint(db, key), ""
			known, isEvictable := evictable[place]
			note := func(unread bool) {
				delete(evictable, place)
				switch {
				case unread:
					evictable[place] = modelSession{max(known.used, m.now), true}
				case key[0] == 's':
					evictable[place] = modelSession{m.now + session.UseSlack, false}
				}
			}
			switch dice.IntN(20) {
			case 0:
				user = "ada"
			case 1:
				key, place, isEvictable = fmt.Sprint("keep:", dice.IntN(5)), "", false
			case 2, 3:
				if isEvictable && known.used < m.now+session.UseSlack/2 {
					m.visitIn(db, key)
					note(false)
				}
				continue
			case 4, 5, 6:
				m.in(db, requestOf("DEL|"+key))
				delete(evictable, place)
				continue
			}
			existed := strings.HasPrefix(m.in(db, requestOf("EXISTS|"+key)), ":1")
			reply := m.in(db, requestOf(fmt.Sprintf(`SET|%s|{"u":%q,"data":"%s"}`, key, user, strings.Repeat("x", dice.IntN(400)))))
			for _, event := range m.Events() {
				victim, unread := fmt.Sprint(event.DB, event.Key), 0
				for _, s := range evictable {
					if s.unread {
						unread++
					}
				}
				chosen, ok := evictable[victim]
				most := 2*unread > len(evictable)
				if isEvictable && known.rank(m.now, most) < chosen.rank(m.now, most) { // a write spares its own session
					known.used = m.now + session.UseSlack
				}
				for other, s := range evictable {
					if !ok || other != place && s.rank(m.now, most) < chosen.rank(m.now, most) {
						t.Fatalf("seed %d: at %d, the write of %s has evicted %s %+v, and not %s %+v", seed, m.now, place, victim, chosen, other, s)
					}
				}
				delete(evictable, victim)
				evicted++
			}
			delete(evictable, place)
			if place != "" && user == "" {
				note(!existed || isEvictable && known.unread)
			}
			if memory := m.Memory(); !strings.HasPrefix(reply, "+OK") || memory.Used > memory.Limit+1000 {
				t.Fatalf("seed %d: got %q, with %+v", seed, reply, memory)
			}
			if step%500 == 499 {
				m.Machine = restoredFrom(t, m.Machine)
			}
		}
		if checked := m.do("SESSION|CHECK"); checked[0] != ':' || evicted < 300 {
			t.Errorf("seed %d: %s, after %d evictions", seed, checked, evicted)
		}
	}
}

// Reads are replicated late, yet a crawler that fills the memory many times a minute does not end a cart that is in use.
func TestCartSurvivesFastCrawler(t *testing.T) {
	m := crawledStore(t)
	m.save("s:cart", "")
	for round := range 30 {
		m.visit("s:cart")
		m.crawl(1000+300*round, 300)
		m.now += 2000
	}
	if !m.exists("s:cart") || !m.exists("s:ada") || m.Memory().SessionEvicted != 0 || m.Memory().AnonymousEvictedAt == 0 {
		t.Errorf("the cart exists: %v, the user's session: %v; %+v", m.exists("s:cart"), m.exists("s:ada"), m.Memory())
	}
}

// The same holds if the crawler keeps its cookie, so that its sessions count as used again.
func TestCartSurvivesCrawlerWithCookie(t *testing.T) {
	m := crawledStore(t)
	m.save("s:cart", "")
	for i := range 1000 {
		if i%20 == 0 {
			m.visit("s:cart")
		}
		m.crawl(1000+i, 1)
		m.visit(fmt.Sprint("s:", 1000+i))
	}
	if !m.exists("s:cart") || m.exists("s:1000") {
		t.Errorf("the cart exists: %v; the crawler's first session: %v", m.exists("s:cart"), m.exists("s:1000"))
	}
}

// However fast a crawler with cookies is, a new session lasts until the crawler has replaced the older ones. That includes
// the first moments of version 8, when the sessions of version 7 count as read.
func TestFormSurvivesCrawlerWithCookie(t *testing.T) {
	m := crawledUnder(t, Version7, "evict")
	crawl := func(from, count int) {
		for i := range count {
			m.crawl(from+i, 1)
			m.visit(fmt.Sprint("s:", from+i))
		}
	}
	crawl(1000, 400)
	m.v = Version8
	for round := range 5 {
		form := fmt.Sprint("s:form", round)
		m.save(form, "")
		if crawl(2000+150*round, 150); !m.exists(form) {
			t.Errorf("%s is gone", form)
		}
	}
}

// A key that is no session is evicted itself, although it lies under the prefix of the sessions.
func TestNoCartGoesForOtherKeys(t *testing.T) {
	m := newVersioned(LatestVersion)
	m.do("POLICY|SET|s:|USER|@json.u|ANONYMOUS|evict;POLICY|SET|s:cache:|EVICT|first;CONFIG|SET|maxmemory-policy|allkeys-lru|maxmemory|50000")
	m.save("s:ada", "ada")
	m.save("s:cart", "")
	for i := range 1000 {
		m.do(fmt.Sprint("SET|s:cache:", i, "|17"))
	}
	if memory := m.Memory(); memory.Evicted == 0 || memory.AnonymousEvicted != 0 {
		t.Errorf("got %+v", memory)
	}
}

// Undoing a flush must not bring in a session whose write was refused after it.
func TestUndoSkipsRefusedSession(t *testing.T) {
	m := newVersioned(LatestVersion)
	m.do(`POLICY|SET|s:|USER|@json.u;SET|s:ada|{"u":"ada"}`)
	m.in(1, requestOf("SET|cache|x"))
	undo := m.BeginUndo(Removal{})
	refusal := m.do(`FLUSHDB;CONFIG|SET|maxmemory|1;SET|s:new|{"u":"bob"}`)
	if keys := undo.shadow.dbs[0].keys.keys; keys != 1 || !strings.HasPrefix(refusal, "-OOM") {
		t.Errorf("got %q, and %d sessions to restore", refusal, keys)
	}
}

func TestOnlySessionsEvictAnonymous(t *testing.T) {
	m := crawledStore(t)
	evicted, written := m.Memory().Evicted, 0
	for ; m.do(fmt.Sprint("SET|cache:", written, "|", strings.Repeat("x", 100))) == "+OK"; written++ {
	}
	m.do("COPY|s:ada|s:copy;SET|s:ada|{}")
	if written == 0 || m.Memory().Evicted != evicted {
		t.Errorf("a cache has written %d keys, and it, a copy and a logout have evicted %d sessions", written, m.Memory().Evicted-evicted)
	}
	if got := m.do("SET|s:new_LOCK|1|NX"); got != "+OK" || m.Memory().Evicted == evicted {
		t.Errorf("the lock of a new session got %q", got)
	}
}

// A save of a hash's field must not evict the hash first, which would leave a session with only that field.
func TestSaveSparesItsOwnSession(t *testing.T) {
	m := newVersioned(LatestVersion)
	m.do("POLICY|SET|h:|FIELD|user|ANONYMOUS|evict;HSET|h:ada|user|ada;HSET|h:old|cart|1")
	m.now++
	m.do("HSET|h:new|cart|2")
	m.limitTo(m.usedMemory() - 1)
	m.do("HSET|h:old|more|1")
	if m.do("HLEN|h:old") != ":2" || m.exists("h:new") {
		t.Errorf("the saved session has %s fields", m.do("HLEN|h:old"))
	}
	m.limitTo(1)
	if got := m.do("HSET|h:old|much|" + strings.Repeat("x", 500)); !strings.HasPrefix(got, "-OOM") || m.do("HLEN|h:old") != ":2" {
		t.Errorf("without another session to evict, got %q", got)
	}
}

// Logins go on at once when the limit falls far below the used memory, each with little work, and memory converges.
func TestLoweredLimit(t *testing.T) {
	m := crawledStore(t)
	m.limitTo(0)
	m.crawl(1000, 3000)
	m.limitTo(200_000)
	for i := range 150 {
		before := m.Memory().Evicted
		if got := m.save(fmt.Sprint("s:u", i), "bob"); got != "+OK" || m.Memory().Evicted-before > 50 {
			t.Fatalf("login %d got %q, and evicted %d sessions", i, got, m.Memory().Evicted-before)
		}
	}
	if memory := m.Memory(); memory.Used > memory.Limit {
		t.Errorf("got %+v", memory)
	}
}

// A wrong path makes users look anonymous, and a corrected one must protect them before the pass has reached them.
func TestChangedPathEvictsNoUser(t *testing.T) {
	const users = 4000 // more than the first step of the pass visits
	m := newVersioned(LatestVersion)
	m.do("POLICY|SET|s:|USER|@json.typo|ANONYMOUS|evict")
	for i := range users {
		m.save(fmt.Sprint("s:u", i), "ada")
	}
	m.limitTo(m.usedMemory() - 1)
	if got := m.save("s:new", "bob"); !strings.HasPrefix(got, "-OOM") {
		t.Errorf("a policy that has never found a user: got %q", got)
	}
	m.do("POLICY|SET|s:|USER|@json.u")
	m.limitTo(m.usedMemory() / 2)
	m.save("s:new", "bob")
	if m.Counts().Sessions.Indexing == 0 || m.Memory().Evicted != 0 {
		t.Errorf("during the pass: %+v, %+v", m.Memory(), m.Counts().Sessions)
	}
}

func TestPolicyCoversExistingSessions(t *testing.T) {
	m := crawledStore(t)
	m.do("POLICY|SET|s:|ANONYMOUS|keep")
	if refusal := m.crawl(1000, 100); !strings.HasPrefix(refusal, "-OOM") || m.dbs[0].sessions.HasEvictable() {
		t.Errorf("under ANONYMOUS keep, the crawler got %q", refusal)
	}
	m.do("POLICY|SET|s:|ANONYMOUS|evict")
	m.now += session.YoungMillis
	if refusal := m.crawl(2000, 400); refusal != "" || m.exists("s:399") || m.do("SESSION|CHECK")[0] != ':' {
		t.Errorf("the crawler got %q, or an old session is left", refusal)
	}
	for line, want := range map[string]string{"POLICY|SET|s:|ANONYMOUS|on": "none of unread, evict and keep",
		"POLICY|SET|x:|ANONYMOUS|evict": "needs USER", "POLICY|SET|x:|ANONYMOUS|unread": "needs USER"} {
		if got := m.do(line); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

var evictionPolicies = []string{"allkeys-lru", "allkeys-lfu", "allkeys-random", "volatile-ttl"}

func TestIdleAnonymousGoBeforeUsers(t *testing.T) {
	for _, policy := range append(evictionPolicies, "volatile-lru;POLICY|SET|s:|EVICT|never") {
		for _, anonymous := range []string{"unread", "evict"} {
			m := crawledUnder(t, LatestVersion, anonymous)
			m.do("CONFIG|SET|maxmemory-policy|" + policy)
			m.now += session.YoungMillis
			for i := range 100 {
				m.save(fmt.Sprint("s:u", i), "bob")
			}
			refusal := ""
			for i := range 20 {
				m.now += session.YoungMillis
				refusal += m.crawl(1000+50*i, 50)
			}
			if users, memory := m.do("SESSION|COUNT|bob"), m.Memory(); users != ":100" || refusal != "" || memory.SessionEvicted+memory.YoungEvictedAt != 0 {
				t.Errorf("%s, %s: %s of 100 users are left, and the crawler got %q: %+v", policy, anonymous, users, refusal, memory)
			}
		}
	}
}

// When the maxmemory-policy chooses an old session, the session of a login form does not go in its place.
func TestYoungSessionsReplaceNoVictim(t *testing.T) {
	for _, anonymous := range []string{"unread", "evict"} {
		m := newVersioned(LatestVersion)
		m.do("CONFIG|SET|maxmemory-samples|64") // every entry has the same seed, and so samples the same keys
		m.do("CONFIG|SET|maxmemory-policy|volatile-lru;POLICY|SET|s:|USER|@json.u|ANONYMOUS|" + anonymous)
		for i := range 1000 {
			m.save(fmt.Sprint("s:u", i), "bob")
		}
		m.limitTo(m.usedMemory())
		m.now += 2 * session.YoungMillis
		m.save("s:form", "")
		for i := range 140 {
			m.now += 6000
			m.crawl(i, 1)
		}
		if memory := m.Memory(); !m.exists("s:form") || memory.SessionEvicted == 0 || memory.YoungEvictedAt != 0 {
			t.Errorf("%s: the form's session exists: %v; %+v", anonymous, m.exists("s:form"), memory)
		}
	}
}

// Sessions that fit below the limit do not evict each other for the sake of the headroom.
func TestYoungSessionsUseTheHeadroom(t *testing.T) {
	m := newVersioned(LatestVersion)
	m.do("POLICY|SET|s:|USER|@json.u|ANONYMOUS|unread")
	m.save("s:ada", "ada")
	m.do("SETRANGE|large|9950000|x")
	m.limitTo(m.usedMemory() + 50_000)
	if refusal := m.crawl(0, 60); refusal != "" || m.Memory().Evicted != 0 {
		t.Errorf("got %q, and %+v", refusal, m.Memory())
	}
	if refusal := m.crawl(100, 600); refusal != "" || m.do("SET|cache|x") != "+OK" || !m.exists("s:640") {
		t.Errorf("got %q, and %+v", refusal, m.Memory())
	}
}

// When other sessions fill the store, the few unread ones are logins in progress. They go only for an import, or once idle.
func TestFewYoungSessionsStay(t *testing.T) {
	m := newVersioned(LatestVersion)
	m.do("POLICY|SET|s:|USER|@json.u|ANONYMOUS|unread")
	m.crawl(0, 10)
	for i := range 300 {
		m.save(fmt.Sprint("s:u", i), "bob")
	}
	m.limitTo(m.usedMemory() - 1)
	if got := m.save("s:new", ""); !strings.HasPrefix(got, "-OOM") || m.Memory().Evicted != 0 {
		t.Errorf("a new session got %q, with %+v", got, m.Memory())
	}
	if got := m.do(`SESSION|RESTORE|s:ada|0|{"u":"ada"}|`); got != "+OK" {
		t.Errorf("an import got %q", got)
	}
	m.limitTo(m.usedMemory() - 1)
	m.now += session.YoungMillis
	if got := m.save("s:new", ""); got != "+OK" {
		t.Errorf("beside idle sessions, a new one got %q", got)
	}
}

func TestYoungEvictionsAreReported(t *testing.T) {
	for _, policy := range append(evictionPolicies, "noeviction") {
		m := crawledUnder(t, LatestVersion, "unread")
		m.do("CONFIG|SET|maxmemory-policy|" + policy)
		m.crawl(1000, 400)
		if at := m.Memory().YoungEvictedAt; at < m.now-10 {
			t.Errorf("%s: young sessions evict each other at %d, but the last report is of %d", policy, m.now, at)
		}
		m.now += session.YoungMillis
		m.crawl(2000, 60)
		if at := m.Memory().YoungEvictedAt; at != 0 {
			t.Errorf("%s: idle sessions are evicted, but the report of %d stays", policy, at)
		}
	}
}

func TestEvictionOfReadSessionIsRecorded(t *testing.T) {
	m := crawledStore(t)
	m.visit("s:399")
	if m.crawl(1000, 100); m.PrefixStats()[0].ReadEvictedAt != 0 {
		t.Fatalf("only unread sessions were evicted: %+v", m.PrefixStats())
	}
	m.now += 2 * session.YoungMillis
	m.crawl(2000, 400)
	if stats := restoredFrom(t, m.Machine).PrefixStats()[0]; m.exists("s:399") || stats.ReadEvictedAt == 0 {
		t.Errorf("got %+v", stats)
	}
}

func TestMemoryShares(t *testing.T) {
	m := newVersioned(LatestVersion)
	m.do("POLICY|SET|s:|USER|@json.u;POLICY|SET|t:|USER|@json.u|ANONYMOUS|evict")
	m.do("POLICY|SET|f:|USER|@json.u|FENCE|1h;POLICY|SET|n:sessions:|FIELD|user|ENDED|timeout")
	want := map[MemoryShare]int{}
	add := func(kind MemoryKind, prefix string, keys int, write func(i int)) {
		before := m.usedMemory()
		for i := range keys {
			write(i)
		}
		want[MemoryShare{Kind: kind, Prefix: prefix}] = m.usedMemory() - before
	}
	add(UserSessions, "t:", 2000, func(i int) { m.save(fmt.Sprint("t:u", i), "ada") })
	add(EvictableSessions, "t:", 4000, func(i int) { m.save(fmt.Sprint("t:", i), "") })
	add(AnonymousSessions, "s:", 9000, func(i int) { m.save(fmt.Sprint("s:", i), "") })
	add(SessionFences, "", 9000, func(i int) { m.do(fmt.Sprintf(`SET|f:%d|{"u":1};DEL|f:%[1]d`, i)) })
	add(CompanionKeys, "", 9000, func(i int) { m.save(fmt.Sprint("n:expirations:", i), "") })
	add(OtherKeys, ":1:", 3000, func(i int) { m.save(fmt.Sprint(":1:page:", i), "") })
	add(OtherKeys, "", 3000, func(i int) { m.save(fmt.Sprintf("%032d:data", i), "") })
	add(OtherKeys, "jobs:", 1, func(int) { m.do("SET|jobs:3|" + strings.Repeat("x", 3<<20)) })
	got := map[MemoryShare]int{}
	for _, share := range m.MemoryShares() {
		if share.Kind == UnsampledMemory && int(share.Bytes) < m.usedMemory()/50 {
			continue // the error of the sample
		}
		got[MemoryShare{Kind: share.Kind, Prefix: share.Prefix}] += int(share.Bytes)
	}
	for share, bytes := range want {
		if miss := got[share] - bytes; max(miss, -miss) > bytes/10 || len(got) != len(want) {
			t.Errorf("%+v: got %d bytes, want about %d, in %v", share, got[share], bytes, got)
		}
	}
}

// BenchmarkSaveInFullStore saves guests at maxmemory, with one application and its prefix in each of some databases.
func BenchmarkSaveInFullStore(b *testing.B) {
	for _, applications := range []int{1, 100} {
		b.Run(fmt.Sprint(applications), func(b *testing.B) {
			m := newVersioned(LatestVersion)
			m.do(fmt.Sprint("CONFIG|SET|databases|", max(applications, 16)))
			for db := range applications {
				m.do(fmt.Sprintf("POLICY|SET|app%d:|USER|@json.u|ANONYMOUS|unread", db))
				m.in(uint8(db), requestOf(fmt.Sprintf(`SET|app%d:ada|{"u":1}`, db)))
			}
			m.limitTo(2_000_000)
			saves := 0
			save := func() {
				m.now++
				saves++
				db := saves % applications
				if reply := m.in(uint8(db), requestOf(fmt.Sprintf("SET|app%d:%d|{}", db, saves))); reply != "+OK" {
					b.Fatal(reply)
				}
			}
			for range 10_000 {
				save()
			}
			for b.Loop() {
				save()
			}
		})
	}
}
