package fsm

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/fsm/session"
)

// crowded returns a machine with many cached values and many sessions, which a policy covers.
func crowded(each int) *versioned {
	m := newVersioned(LatestVersion)
	m.do("POLICY|SET|sess:|user|@json.userId|shape|[0-9]{32}")
	for i := range each {
		m.do(fmt.Sprintf(`MSET|cache:%032d|{"userId":1}|sess:%032[1]d|{"cookie":{"originalMaxAge":null,"path":"/"},"userId":%[1]d}`, i+1))
	}
	return m
}

func TestAuditFindsRareSessions(t *testing.T) {
	m, id := crowded(4000), strings.Repeat("7", 32)
	for _, step := range []struct{ command, want string }{
		{"DBSIZE", ""},
		{"SET|blog:" + id + `|{"cookie":{},"uid":1}`, `sessions under the prefix "blog:" seem to lie outside every session policy`},
		{"POLICY|SET|blog:|fence|off", ""},
		{"SET|sess:" + id + `|{"cookie":{},"adminId":1}`, `sessions under the prefix "sess:" seem logged in at adminId, but the policy finds no user in them`},
		{"SESSION|SETUSER|sess:" + id + "|admin 1", ""},
	} {
		m.do(step.command)
		got := fmt.Sprint(m.AuditSessions("").Gaps)
		if got != "["+step.want+"]" {
			t.Errorf("after %s: got %s, want [%s]", step.command, got, step.want)
		}
	}
}

// The audit reads as many keys as the manual says, however they are spread over databases, and says how many that were.
func TestAuditReadsWholeSample(t *testing.T) {
	m := crowded(0)
	for i := range auditedKeys - 1 {
		m.do(fmt.Sprintf(`SET|sess:%032d|{"cookie":{"path":"/"}}`, i))
	}
	m.do("SET|a|1;SET|b|1;MOVE|b|2;MOVE|sess:" + strings.Repeat("0", 32) + "|1")
	for i := range 5 {
		key := fmt.Sprintf("sess:9%031d", i)
		m.do("SET|" + key + `|{"cookie":{},"adminId":77}`)
		audit := m.AuditSessions("77")
		if len(audit.Gaps) != 1 || audit.Sampled != (SampleSize{auditedKeys, auditedKeys, 2, 2}) {
			t.Fatalf("got %v from %+v", audit.Gaps, audit.Sampled)
		}
		m.do("DEL|" + key)
	}
	if got := crowded(auditedKeys + 500).AuditSessions("").Sampled; got != (SampleSize{auditedKeys, auditedKeys + 500, auditedKeys, auditedKeys + 500}) {
		t.Errorf("of a larger store, the audit has read %+v", got)
	}
}

func TestRefreshedAuditFollowsPolicies(t *testing.T) {
	m := crowded(1)
	m.do("SET|sess:" + strings.Repeat("7", 32) + `|{"cookie":{},"adminId":1}`)
	first := m.AuditSessions("")
	m.do("FLUSHALL")
	if again := m.RefreshAudit(first); len(again.Gaps) != 1 || again.Policies[0].Keys != 0 {
		t.Errorf("under the same policies, got %+v", again)
	}
	m.do("POLICY|SET|sess:|accept|adminId")
	if again := m.RefreshAudit(first); len(again.Gaps) != 0 {
		t.Errorf("under other policies, got %v", again.Gaps)
	}
}

// An id token beside the user's entry is no second login, but in a session without that entry it may be the only one.
func TestAuditFindsLoneIDTokens(t *testing.T) {
	const subject = `"e30.eyJzdWIiOiJhZGEifQ.c2ln"`
	m := crowded(1)
	for i, step := range []struct{ entries, want string }{
		{`"userId":2,"id_token":` + subject + `,"access_token":` + subject, ""},
		{`"access_token":` + subject, ""},
		{`"id_token":` + subject, `sessions under the prefix "sess:" seem logged in at id_token.@jwt.sub, but the policy finds no user in them`},
	} {
		m.do(fmt.Sprintf(`SET|sess:%032d|{"cookie":{},%s}`, i+2, step.entries))
		got := fmt.Sprint(m.AuditSessions("").Gaps)
		if got != "["+step.want+"]" {
			t.Errorf("with %s: got %s, want [%s]", step.entries, got, step.want)
		}
	}
}

func BenchmarkAuditSessions(b *testing.B) {
	m := crowded(500_000)
	b.Run("whole", func(b *testing.B) {
		for b.Loop() {
			m.AuditSessions("")
		}
	})
	b.Run("sample", func(b *testing.B) {
		for b.Loop() {
			m.sampleKeys(m.sessionRules(), session.Nobody)
		}
	})
}
