package healthcheck

import (
	"sync/atomic"
	"time"

	"holdfast/fsm"
)

// The console asks for the health twice a second. So the gaps of an audit that took longer than costlyAudit are reused for
// auditPause times as long, which keeps audits below a twentieth of a processor. A change of the policies ends that.
const (
	costlyAudit = 25 * time.Millisecond
	auditPause  = 20
)

// auditor audits the session policies for the health check. It is safe for concurrent use.
type auditor struct{ last atomic.Pointer[reusableAudit] }

type reusableAudit struct {
	fsm.SessionAudit
	until time.Time
}

// auditable is the part of fsm.Machine that an auditor needs.
type auditable interface {
	RefreshAudit(earlier fsm.SessionAudit) fsm.SessionAudit
}

func (a *auditor) audit(m auditable) fsm.SessionAudit {
	start := time.Now()
	var earlier fsm.SessionAudit
	if last := a.last.Load(); last != nil && start.Before(last.until) {
		earlier = last.SessionAudit
	}
	audit := m.RefreshAudit(earlier)
	if took := time.Since(start); took > costlyAudit && earlier.Policies == nil {
		a.last.Store(&reusableAudit{audit, time.Now().Add(auditPause * took)})
	}
	return audit
}
