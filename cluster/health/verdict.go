package health

import "fmt"

// Level is the severity of a finding or a verdict.
type Level string

// The levels of severity. OK means that there is no finding.
const (
	OK       Level = "ok"
	Warning  Level = "warning"  // clients are served, but somebody should act
	Critical Level = "critical" // commands fail, or a node is broken in a way that waiting does not fix
)

// Finding is one problem of the cluster, with its severity, its cause and a remedy for the operator.
type Finding struct {
	Level   Level  `json:"level"`
	Cause   Cause  `json:"cause"`
	Node    string `json:"node"` // id of the affected node; "" if the finding concerns the whole cluster
	Summary string `json:"summary"`
	Remedy  string `json:"remedy"`
	User    string `json:"user,omitempty"` // the ACL user whose load slows the cluster, if one does
}

// Verdict is the health of a cluster. Its Level, Summary and Remedy are those of the first finding, if there is one.
type Verdict struct {
	Level    Level     `json:"level"`
	Summary  string    `json:"summary"`
	Remedy   string    `json:"remedy"`
	Findings []Finding `json:"findings"` // all findings, the critical ones first
}

// Judge evaluates the facts and returns the cluster's health. The level is OK only if a write has just been committed,
// and every member does its work.
func (f *Facts) Judge() Verdict {
	findings := f.findings()
	spare, voters := f.FailuresTolerated(), len(f.voters(anyone))
	switch {
	case len(findings) > 0:
		v := Verdict{findings[0].Level, findings[0].Summary, findings[0].Remedy, findings}
		if spare == 0 && voters > 1 && f.WriteError == "" {
			v.Summary += " One more failure stops the cluster."
		}
		return v
	case spare == 0:
		return Verdict{OK, fmt.Sprintf("Healthy: %s leads, but the cluster survives no failure.", f.Leader), "Run three nodes for failover.", findings}
	}
	return Verdict{OK, fmt.Sprintf("Healthy: %s leads, and any %d of the %d voters can fail.", f.Leader, spare, voters), "", findings}
}
