package fsm

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
)

const (
	expressValue = `{"cookie":{"originalMaxAge":1}}`
	expressLogin = "SET|sess:ID|" + expressValue + "|EX|600"
	expressView  = "EXPIRE|sess:ID|600"
)

// browse applies lines for 20 sessions in turn, 10 ms apart. ¦ stands for | in a value, and a line may begin with MULTI|.
func (m *versioned) browse(lines string, views int) {
	for i := range views {
		m.now += 10
		id := fmt.Sprintf("%x", sha256.Sum256([]byte{byte(i % 20)}))[:32]
		fill := strings.NewReplacer("UUID", id[:8]+"-e89b-12d3-a456-426614174000", "ID", id,
			"LATER", fmt.Sprint(m.now+600_000), "¦", "|", "SEMICOLON", ";")
		for line := range strings.SplitSeq(lines, ";") {
			line, multi := strings.CutPrefix(line, "MULTI|")
			r := requestOf(line)
			r.Multi = multi
			for j, arg := range r.Calls[0].Args {
				r.Calls[0].Args[j] = []byte(fill.Replace(string(arg)))
			}
			m.Apply(m.Index()+1, entryOf(m.v, m.now, m.Index()+1, r))
		}
	}
}

func (m *versioned) hintedPrefixes() string {
	var prefixes []string
	for _, hint := range m.AuditTouches() {
		_, command, _ := strings.Cut(hint, "POLICY SET ")
		prefixes = append(prefixes, strings.Fields(command)[0])
	}
	return strings.Join(prefixes, " ")
}

func TestAuditProposesWhatTheVersionHas(t *testing.T) {
	for v, want := range map[Version]string{Version3: "[]", Version4: "TOUCH 5%,local "} {
		m := newVersioned(v)
		m.browse(expressLogin, 2000)
		got := fmt.Sprint(m.AuditTouches())
		if !strings.Contains(got, want) {
			t.Errorf("version %d: got %s, want %q", v, got, want)
		}
	}
}

func TestAuditTouches(t *testing.T) {
	const (
		spring      = "spring:session:sessions:"
		springLogin = "HSET|" + spring + "UUID|maxInactiveInterval|x"
		springView  = "HMSET|" + spring + "UUID|lastAccessedTime|LATER;PEXPIREAT|" + spring + "UUID|LATER"
		django      = ":1:django.contrib.sessions.cache"
	)
	saves := func(key string) string { return "SETEX|" + key + "|600|" + expressValue }
	for _, test := range []struct{ name, login, view, want string }{
		{"Express", expressLogin, expressView, "sess:"},
		{"reads in the log", expressLogin, "GET|sess:ID;GET|sess:ID;" + expressView, "sess:"},
		{"test writes", expressLogin, strings.Repeat(string(bytes.Join(Probe().Args, []byte("|")))+";", 2) + expressView, "sess:"},
		{"an unchanged value", "", expressLogin, "sess:"},
		{"GETEX", expressLogin, "GETEX|sess:ID|EX|600", "sess:"},
		{"an idle timeout", "POLICY|SET|sess:|user|@json.u|idle|1m;" + expressLogin, expressView, "sess:"},
		{"PHP", "SET|PHPREDIS_SESSION:ID|uid¦i:1SEMICOLON", "EXPIRE|PHPREDIS_SESSION:ID|600", "PHPREDIS_SESSION:"},
		{"PHP with its lock", "", "SET|p:ID_LOCK|x|NX|PX|9;SETEX|p:ID|600|uid¦i:1SEMICOLON;EVALSHA|0|1|p:ID_LOCK|x", "p:"},
		{"Flask", "", `SET|session:ID|{"_permanent":true}|EX|600`, "session:"},
		{"Spring", springLogin, springView, spring},
		{"Django that saves every request", "", "SET|" + django + "ID|{}|EX|600", django},
		{"two applications", "", saves("a:ID") + ";" + saves("b:ID"), "a: b:"},
		{"one session", "", saves("sess:1"), "sess:"},

		{"Spring's indexed repository", springLogin, springView + ";" + springView + ";SETEX|" + spring + "expires:UUID|600|", ""},
		{"a changed value", "", `SET|sess:ID|{"cookie":{"expires":LATER}}|EX|600`, ""},
		{"touches that are further apart than the slack", expressLogin, "EXPIRE|sess:ID|2", ""},
		{"a condition", expressLogin, expressView + "|GT", ""},
		{"transactions", expressLogin, "MULTI|" + expressView, ""},
		{"scripts", expressLogin, "EVAL|redis.call('expire',KEYS[1],600)|1|sess:ID", ""},
		{"a minority", expressLogin, expressView + ";EVAL|return 1|0;MULTI|INCR|b", ""},
		{"missing keys", "", expressView, ""},
		{"wrong commands", expressLogin, "EXPIRE;GETEX|sess:ID|EX;GETEX|sess:ID;SET|sess:ID|v|EX;EXPIRE|sess:ID|x;PFCOUNT|sess:ID", ""},
		{"rate limiters", "INCR|sess:ID", expressView, ""},
		{"rate limiters among sessions", expressLogin + ";INCR|sess:n:ID", expressView + ";" + expressView + ";EXPIRE|sess:n:ID|60", ""},
		{"sliding windows among sessions", expressLogin + ";ZADD|sess:n:ID|1|a", expressView + ";" + expressView + ";EXPIRE|sess:n:ID|60", ""},
		{"locks", "SET|lock:ID|ID|NX|EX|30", "PEXPIRE|lock:ID|30000", ""},
		{"a cache in the place of Laravel's sessions", "", `SETEX|laravel-database-laravel-cache-ID|600|s:1:"a"SEMICOLON`, ""},
		{"a cache", "", `SET|cache:ID|{"user":1}|EX|600`, ""},
		{"a shorter prefix with a policy", "POLICY|SET|s|touch|0%;" + expressLogin, expressView, ""},
		{"no prefix", "", saves("ID"), ""},
		{"a prefix that POLICY SET refuses", "", saves("a*:ID"), ""},
		{"ids before the last colon", "", saves("app:ID:UUID"), ""},
		{"one id before the last colon", "", saves("app:secret:data"), ""},
	} {
		m := newVersioned(LatestVersion)
		m.browse(test.login, 20)
		m.browse(test.view, 2000)
		got := m.hintedPrefixes()
		if got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestAuditOfTouchesEnds(t *testing.T) {
	for name, end := range map[string]func(*versioned){
		"the policy":   func(m *versioned) { m.do("POLICY|SET|sess:|touch|5%,local") },
		"a refusal":    func(m *versioned) { m.do("POLICY|SET|sess:|touch|0%") },
		"a migration":  func(m *versioned) { m.do("SETMIGRATION||owner copied") },
		"another load": func(m *versioned) { m.browse("INCR|n", 3000) },
		"ten quiet minutes": func(m *versioned) {
			m.browse("PERSIST|sess:ID", 20)
			m.now += sampleLifetime
			m.do("INCR|n")
		},
		"a refusal in a snapshot": func(m *versioned) {
			m.do("POLICY|SET|sess:|touch|0%")
			m.Machine = restoredFrom(t, m.Machine)
			m.browse(expressView, 2000)
		},
	} {
		m := newVersioned(LatestVersion)
		m.browse(expressLogin, 300)
		early := m.hintedPrefixes()
		m.browse(expressView, 2000)
		before := m.hintedPrefixes()
		end(m)
		after := m.hintedPrefixes()
		if early != "" || before != "sess:" || after != "" {
			t.Errorf("%s: got %q after a few writes, %q after many, and %q in the end", name, early, before, after)
		}
	}
}

func BenchmarkAuditTouches(b *testing.B) {
	m := newVersioned(LatestVersion)
	for i := range 10_000 {
		m.do(strings.ReplaceAll(expressLogin, "ID", fmt.Sprintf("%032d", i%1000)))
	}
	b.Run("audit", func(b *testing.B) {
		for b.Loop() {
			m.AuditTouches()
		}
	})
	b.Run("request", func(b *testing.B) {
		r := requestOf(fmt.Sprintf("EXPIRE|sess:%032d|600", 1))
		for b.Loop() {
			m.sampleWrite(&r)
		}
	})
}
