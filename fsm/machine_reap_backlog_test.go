package fsm

import (
	"fmt"
	"strings"
	"testing"
)

// withExpiredKeys returns a machine in which so many keys expire with the next entry.
func withExpiredKeys(keys int, setup string) *versioned {
	m := newVersioned(LatestVersion)
	m.do(setup)
	for first := 0; first < keys; first += 10_000 {
		m.do(fmt.Sprintf("EVAL|for i=%d,%d do redis.call('set','s'..i,'user'..i,'px',1000) end|0", first+1, min(keys, first+10_000)))
	}
	m.now += 1000
	return m
}

func TestMassExpiry(t *testing.T) {
	t.Parallel()
	const keys = 10_000
	t.Run("an entry with requests reaps few keys, and reap entries the rest", func(t *testing.T) {
		m := withExpiredKeys(keys, "POLICY|SET|s|user|@text")
		for i := range 20 {
			before := m.expired
			if got := m.do(fmt.Sprintf("SET|k%d|v;EXISTS|s1|s%d", i, keys)); got != ":0" || m.expired-before > 3*smallBudget {
				t.Fatalf("two entries reap %d keys, and EXISTS says %s", m.expired-before, got)
			}
		}
		if entries := m.reapAll(); entries > keys/stepBudget+1 || m.expired != keys {
			t.Errorf("%d reap entries have reaped %d keys", entries, m.expired)
		}
	})
	for name, write := range map[string]string{
		"keys":   "redis.call('set',ARGV[1]..i,1,'px',1)",
		"fields": "redis.call('hset',ARGV[1],i,1) redis.call('hpexpire',ARGV[1],1,'fields',1,i)",
		"fences": "redis.call('set','f'..ARGV[1]..i,'ann') redis.call('del','f'..ARGV[1]..i)",
	} {
		t.Run("without reap entries, reaping keeps up with writes of "+name, func(t *testing.T) {
			m := withExpiredKeys(100, "POLICY|SET|f|user|@text|fence|1ms")
			var used []int
			for i := range 5 {
				m.do(fmt.Sprintf("EVAL|for i=1,3000 do %s end|0|k%d-", write, i))
				m.now += 2
				used = append(used, m.usedMemory())
			}
			if used[4] > used[1]*11/10 {
				t.Errorf("the used memory grows: %v", used)
			}
		})
	}
	for _, policy := range []string{"noeviction", "allkeys-random"} {
		t.Run("expired keys make room under "+policy, func(t *testing.T) {
			m := withExpiredKeys(keys, "CONFIG|SET|maxmemory-policy|"+policy)
			m.now--
			m.do(fmt.Sprint("CONFIG|SET|maxmemory|", m.usedMemory()))
			m.now++
			var writes []Request
			for i := range 50 {
				writes = append(writes, requestOf(fmt.Sprintf("SET|k%d|%s", i, strings.Repeat("v", 1000))))
			}
			for _, result := range m.together(writes...) {
				if result.Reply.IsError() || m.evicted > 0 {
					t.Fatalf("got %q, and %d evictions", result.Reply, m.evicted)
				}
			}
		})
	}
	t.Run("a clock correction brings no key back", func(t *testing.T) {
		m := withExpiredKeys(keys, "DBSIZE")
		m.do("DBSIZE")
		m.now -= 500
		for entries := 0; m.Clock() != m.now; entries++ {
			m.Apply(m.Index()+1, AppendClockCorrection(nil, m.now))
			if entries > keys/stepBudget {
				t.Fatal("the clock is not set back")
			}
		}
		if got := m.do("DBSIZE"); got != ":0" {
			t.Errorf("DBSIZE says %s", got)
		}
	})
}

// BenchmarkLargeWork gives the processor time of a reap entry, and of an entry with one write, during a large job.
func BenchmarkLargeWork(b *testing.B) {
	const sessions = 100_000
	jobs := map[string]func() *versioned{
		"expiry": func() *versioned { return withExpiredKeys(sessions, "POLICY|SET|s|user|@text") },
		"revoke": func() *versioned {
			m := withHeavyUser()
			m.logIn(0, "a-more", sessions, "ann")
			m.do("SESSION|REVOKE|JOB|0|USER|ann")
			return m
		},
	}
	entries := map[string]func(*versioned){"reap": (*versioned).reapEntry, "write": func(m *versioned) { m.do("SET|k|v") }}
	for job, start := range jobs {
		for kind, apply := range entries {
			b.Run(job+"/"+kind, func(b *testing.B) {
				m := start()
				for b.Loop() {
					apply(m)
					if !m.HasBacklog() {
						b.StopTimer()
						m = start()
						b.StartTimer()
					}
				}
			})
		}
	}
}
