package fsm

import (
	"fmt"
	"testing"
)

const day = 86_400_000

// correct sets the clock back to m.now, and returns how many entries that takes.
func (m *versioned) correct() (entries int) {
	for ; m.Clock() > m.now; entries++ {
		m.Apply(m.Index()+1, AppendClockCorrection(nil, m.now))
	}
	return entries
}

func TestCorrectionBringsNothingBack(t *testing.T) {
	for _, write := range []string{"SET|k%d|v|EX|60", "HSETEX|k%d|EX|60|FIELDS|1|f|v"} {
		m := newVersioned(Version3)
		for i := range 3*reapBudget + 1 {
			m.do(fmt.Sprintf(write, i))
		}
		m.do("SET|lasting|v|EX|172800")
		m.Apply(m.Index()+1, AppendCheck(nil, m.now+day))
		if entries := m.correct(); entries < 2 {
			t.Errorf("%s: the clock moved after %d entries, before all was reaped", write, entries)
		}
		if keys, ttl := m.do("DBSIZE"), m.do("TTL|lasting"); keys != ":1" || ttl != ":172800" {
			t.Errorf("%s: %s keys are left, and the lasting one has the TTL %s", write, keys, ttl)
		}
	}
}

func TestTimesAfterCorrection(t *testing.T) {
	m := newVersioned(Version3)
	m.now += day
	m.do("CONFIG|SET|maxmemory-policy|allkeys-lru;SET|ahead|v|EX|60;XADD|s|*|f|v;AWAIT|1|BLPOP|q|9")
	m.now -= day
	m.correct()
	m.Machine = restoredFrom(t, m.Machine)
	m.do(fmt.Sprintf("SET|relative|v|EX|2;SET|absolute|v|PXAT|%d", m.now+3000))
	m.now += 2000
	for _, step := range [][2]string{
		{"EXISTS|relative", ":0"},
		{"PTTL|absolute", ":1000"},
		{"OBJECT|IDLETIME|ahead", ":2"},
		{"TTL|ahead", ":86458"},
		{"XADD|s|*|f|v", "$10 87400000-1"},
		{"DEL|absolute", ":1"},
	} {
		if got := m.do(step[0]); got != step[1] {
			t.Errorf("%s: got %q, want %q", step[0], got, step[1])
		}
	}
	timeout, _ := m.NextDeadline()
	if m.Apply(m.Index()+1, AppendCheck(nil, timeout)); timeout != m.now+7000 || len(m.Served()) != 1 {
		t.Errorf("the blocked client times out in %d ms, and %d are answered then", timeout-m.now, len(m.Served()))
	}
}
