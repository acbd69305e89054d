package healthcheck

import (
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
)

type slowAudits struct {
	cost    time.Duration
	samples int
}

func (s *slowAudits) RefreshAudit(earlier fsm.SessionAudit) fsm.SessionAudit {
	if earlier.Policies == nil {
		s.samples++
		time.Sleep(s.cost)
	}
	return fsm.SessionAudit{Policies: make([]fsm.PolicyAudit, 1)}
}

func TestOnlyCostlyAuditsAreReused(t *testing.T) {
	for cost, want := range map[time.Duration]int{costlyAudit: 20, 100 * time.Millisecond: 5} {
		synctest.Test(t, func(t *testing.T) {
			a, m := new(auditor), &slowAudits{cost: cost}
			for range 20 {
				a.audit(m)
				time.Sleep(500 * time.Millisecond)
			}
			if m.samples != want {
				t.Errorf("with audits of %s, 20 checks have taken %d samples, want %d", cost, m.samples, want)
			}
		})
	}
}
