package fsm

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"holdfast/fsm/session"
)

// Only a session that is known never to have been read is evicted. Each case leaves the session s:k without a user.
func TestUnreadKeepsSessionsInDoubt(t *testing.T) {
	const policy = "POLICY|SET|s:|ANONYMOUS|unread;"
	for lines, stays := range map[string]bool{
		policy + "SET|s:k|{}": false,
		policy + "SET|s:k|{};EXPIRE|s:k|99999;SET|s:k|{ };EXISTS|s:k;TTL|s:k":   false,
		policy + "SET|s:k|{};GET|s:k":                                           true,
		policy + "SET|s:k|{};GETEX|s:k|EX|99999":                                true,
		policy + "SET|s:k|{};SET|s:k|{ }|GET":                                   true,
		policy + "SET|s:k|{};EVAL|return redis.call('GET', KEYS[1])|1|s:k":      true,
		policy + `SET|s:k|{"u":7};SET|s:k|{}`:                                   true,
		policy + "SET|s:k|encrypted;SET|s:k|{}":                                 true,
		policy + "SET|s:k|17;SET|s:k|{}":                                        true,
		policy + "SET|other|{};RENAME|other|s:k":                                true,
		policy + "SET|s:k|{};SET|other|{};RENAME|other|s:k":                     true,
		policy + "SET|other|{};COPY|other|s:k":                                  true,
		policy + "SESSION|RESTORE|s:k|0|{}|":                                    true,
		policy + restoringAs("s:k", "{}"):                                       true,
		"SET|s:k|{};" + policy + "EXPIRE|s:k|99999":                             true,
		policy + "SET|s:k|{};POLICY|SET|s:|ANONYMOUS|keep;" + policy + "DBSIZE": true,
	} {
		m := newVersioned(LatestVersion)
		m.do("POLICY|SET|s:|USER|@json.u")
		m.save("s:ada", "ada")
		if m.do(lines); !m.exists("s:k") {
			t.Fatalf("%s leaves no session", lines)
		}
		m.limitTo(50_000)
		m.now += 2 * session.YoungMillis
		if refusal := m.crawl(0, 400); refusal != "" || m.exists("s:k") != stays || m.do("SESSION|CHECK")[0] != ':' {
			t.Errorf("%s: the session stays: %v; the crawler got %q", lines, m.exists("s:k"), refusal)
		}
	}
}

// restoringAs returns the lines that store a value with RESTORE.
func restoringAs(key, value string) string {
	return fmt.Sprintf("SET|source|%s;EVAL|redis.call('RESTORE', KEYS[1], 0, redis.call('DUMP', 'source'))|1|%s", value, key)
}

// Another database may hold another application, whose logins the policy cannot see at all.
func TestUnreadNeedsUserInDatabase(t *testing.T) {
	m := crawledUnder(t, LatestVersion, "unread")
	m.in(1, requestOf("SET|s:other|{}"))
	m.do("FLUSHDB")
	m.Machine = restoredFrom(t, m.Machine)
	if refusal := m.crawl(1000, 400); refusal != "" || !strings.HasPrefix(m.in(1, requestOf("EXISTS|s:other")), ":1") {
		t.Errorf("the crawler got %q, or the other application has lost its session", refusal)
	}
	m.do("SWAPDB|0|1")
	if m.crawl(5000, 50); !m.exists("s:other") {
		t.Error("the other application has lost its session after a swap")
	}
	m.do("FLUSHDB;SET|s:other|{};SWAPDB|0|1")
	m.in(1, requestOf(`SET|s:bob|{"u":"bob"}`))
	if m.crawl(2000, 400); !strings.HasPrefix(m.in(1, requestOf("EXISTS|s:other")), ":0") {
		t.Error("an unread session stays beside a user")
	}
}

// A visitor may choose the end of a cache's key.
func TestOnlyTemporaryKeysOfImportsEvict(t *testing.T) {
	for key, evicts := range map[string]bool{ImportTag: true, "s:k:" + ImportTag: true, "cache:/?q=:" + ImportTag: false} {
		m := crawledUnder(t, LatestVersion, "unread")
		before := m.Memory().Evicted
		if m.save(key+"1", ""); m.Memory().Evicted > before != evicts {
			t.Errorf("%s has evicted %d sessions", key, m.Memory().Evicted-before)
		}
	}
}

// Restored sessions keep their last use, which is older than that of all the crawler's sessions.
func TestUndoOutranksYoungSessions(t *testing.T) {
	for _, policy := range evictionPolicies {
		m := crawledUnder(t, LatestVersion, "unread")
		m.do("CONFIG|SET|maxmemory-policy|" + policy)
		past := session.Past{Record: session.Record{Began: 1000}, Seen: 1000}
		for i := range 100 {
			request := requestOf(fmt.Sprintf(`SESSION|RESTORE|s:u%d|%d|{"u":"bob"}`, i, m.now+60_000))
			request.Calls[0].Args = append(request.Calls[0].Args, past.Encode())
			m.in(0, request)
		}
		if users := m.do("SESSION|COUNT|bob"); users != ":100" {
			t.Errorf("%s: %s of 100 sessions are back", policy, users)
		}
	}
}

func TestProbationSparesEarlierUnreadSessions(t *testing.T) {
	m := newVersioned(LatestVersion)
	m.do("POLICY|SET|s:|USER|@json.u|ANONYMOUS|unread;SET|s:old|{};POLICY|SET|s:|PROBATION|1h;SET|s:new|{};SET|s:old|{ }")
	m.Machine = restoredFrom(t, m.Machine)
	if old, fresh := m.do("SET|s:old|{};TTL|s:old"), m.do("TTL|s:new"); old != ":-1" || fresh != ":3600" {
		t.Errorf("the TTLs are %s and %s", old, fresh)
	}
}

// A store that a crawler keeps full under version 7 has room for logins when its policy is narrowed right after the upgrade.
func TestUnreadSessionsOfVersion7(t *testing.T) {
	m := crawledUnder(t, Version7, "evict")
	m.visit("s:390")
	m.now++
	m.do("SET|s:391|{};SESSION|RESTORE|s:restored|0|{}|")
	m.do(fmt.Sprint("SET|temporary|{}|PXAT|", m.now+86_400_123, ";RENAME|temporary|s:imported"))
	m.v = Version8
	m.do("POLICY|SET|s:|ANONYMOUS|unread")
	m.save("s:form", "")
	if refusal := m.crawl(1000, 100); refusal != "" || !m.exists("s:form") {
		t.Errorf("the crawler got %q, or has evicted a new session", refusal)
	}
	m.crawl(2000, 1000)
	if left := m.do("EXISTS|s:390|s:391|s:restored|s:imported"); left != ":4" || m.exists("s:392") {
		t.Errorf("%s sessions are left of the four that may have been read", left)
	}
}

// visitSpring stores a new session as Spring's indexed repository does, with both of its ways to list deadlines.
func (m *versioned) visitSpring(id, user string) string {
	text := func(s string) string {
		return string(binary.BigEndian.AppendUint16([]byte("\xac\xed\x00\x05t"), uint16(len(s)))) + s
	}
	accessed, timeout := binary.BigEndian.AppendUint64([]byte("Long"), uint64(m.now)), binary.BigEndian.AppendUint32([]byte("Integer"), 1800)
	minute := (m.now + 1800_000 + 60_000) / 60_000 * 60_000
	for _, words := range [][]string{
		{"HSET", "n:sessions:" + id, "lastAccessedTime", string(accessed), "timeout", string(timeout), "user", user},
		{"SADD", fmt.Sprint("n:expirations:", minute), text("expires:" + id)},
		{"ZADD", "n:sessions:expirations", "1", text(id)},
		{"APPEND", "n:sessions:expires:" + id, ""},
	} {
		var call Call
		for _, word := range words {
			call.Args = append(call.Args, []byte(word))
		}
		if reply := m.in(0, Request{Calls: []Call{call}}); reply[0] == '-' {
			return reply
		}
	}
	return ""
}

func TestSpringCompanionsAreEvicted(t *testing.T) {
	for _, policy := range []string{"noeviction", "allkeys-lru;POLICY|SET|n:|EVICT|never"} {
		m := newVersioned(LatestVersion)
		m.do("POLICY|SET|n:sessions:|FIELD|user|ENDED|timeout|SHAPE|[0-9]{1,9}|ANONYMOUS|unread;CONFIG|SET|maxmemory-policy|" + policy)
		m.limitTo(100_000)
		m.visitSpring("0", "ada")
		frozen, before := m.Snapshot(), fileOf(t, m.Machine)
		for i := range 3000 {
			m.now += 137
			if refusal := m.visitSpring(fmt.Sprint(1+i), ""); refusal != "" {
				t.Fatalf("%s: guest %d got %q", policy, i, refusal)
			}
		}
		sessions := fmt.Sprint(":", m.Counts().Sessions.Keys)
		expires := m.do("EVAL|return #redis.call('KEYS', 'n:sessions:expires:*')|0")
		members := m.do("EVAL|return #redis.call('SUNION', unpack(redis.call('KEYS', 'n:expirations:*')))|0")
		if sorted := m.do("ZCARD|n:sessions:expirations"); expires != sessions || members != sessions || sorted != sessions || !m.exists("n:sessions:expires:0") {
			t.Errorf("%s: %s sessions have %s keys, and %s and %s members", policy, sessions, expires, members, sorted)
		}
		var file strings.Builder
		if frozen.WriteTo(&file); file.String() != before {
			t.Errorf("%s: a snapshot has changed", policy)
		}
	}
}

// The fence of a session that the policy could have evicted makes room too, but no other fence does.
func TestFencesOfGuestsAreEvicted(t *testing.T) {
	for _, test := range []struct {
		anonymous, policy string
		read, freed       bool
	}{
		{"unread", "noeviction", false, true}, {"unread", "noeviction", true, false}, {"evict", "noeviction", true, true},
		{"keep", "noeviction", false, false}, {"unread", "allkeys-lru", false, true},
	} {
		m := newVersioned(LatestVersion)
		m.do("CONFIG|SET|maxmemory-policy|" + test.policy + ";POLICY|SET|s:|USER|@json.u|FENCE|10m,all|ANONYMOUS|" + test.anonymous)
		m.do(`SET|s:ada|{"u":"ada"};DEL|s:ada;SET|s:bob|{"u":"bob"};SET|s:form|{}`)
		m.limitTo(30_000)
		for i := range 500 {
			key := fmt.Sprint("s:", i)
			if m.save(key, ""); test.read {
				m.visit(key)
			}
			if m.do("DEL|" + key); i == 250 {
				m.Machine = restoredFrom(t, m.Machine)
			}
		}
		if freed := m.save("s:new", "eve") == "+OK" && m.exists("s:form") && m.exists("s:bob"); freed != test.freed {
			t.Errorf("%+v: logins go on: %v", test, freed)
		}
		m.limitTo(0)
		if m.save("s:ada", "ada"); m.exists("s:ada") {
			t.Errorf("%+v: a late write has undone a user's logout", test)
		}
		m.now += 10 * 60_000
		if m.reapAll(); m.sessions.fences.Len() != 0 {
			t.Errorf("%+v: %d fences outlast their time", test, m.sessions.fences.Len())
		}
	}
}

// Version 7 cannot tell a second write from a read. After the wait that the upgrade advises, the unread sessions suffice anyway.
func TestNarrowingAfterTheAdvisedWait(t *testing.T) {
	m := crawledUnder(t, Version7, "evict")
	crawl := func(from int, duration Millis) {
		for i := range int(duration / 6000) {
			m.now += 6000
			m.crawl(from+i, 1)
			m.do(fmt.Sprint("EXPIRE|s:", from+i, "|86400"))
		}
	}
	crawl(1000, 2*session.YoungMillis)
	m.v = Version8
	crawl(2000, session.YoungMillis)
	m.do("POLICY|SET|s:|ANONYMOUS|unread")
	m.save("s:form", "")
	if crawl(3000, session.YoungMillis*9/10); !m.exists("s:form") {
		t.Errorf("the form's session is gone: %+v", m.PrefixStats())
	}
}
