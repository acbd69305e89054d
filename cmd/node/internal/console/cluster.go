package console

import (
	"slices"
	"strings"
	"time"

	"holdfast/cluster/health"
	"holdfast/cluster/status"
	"holdfast/fsm"
)

// member is the API's view of a cluster member, as seen from the node that serves the console.
type member struct {
	ID       string  `json:"id"`
	Address  string  `json:"address"`
	Self     bool    `json:"self"`
	Up       bool    `json:"up"` // whether the member answers the health check
	Leader   bool    `json:"leader"`
	Voter    bool    `json:"voter"`
	Diverged bool    `json:"diverged"`
	Lag      uint64  `json:"lag"`
	Skew     *int64  `json:"skew"`   // the member's clock minus the voters' median, in milliseconds; nil if unknown
	Report   *report `json:"report"` // the member's last report; nil if it has never sent one, as with an earlier release

	State        health.State `json:"state"`
	Acknowledges bool         `json:"acknowledges"`
	MayStop      mayStop      `json:"mayStop"`
}

type mayStop struct {
	Yes    bool   `json:"yes"`
	Reason string `json:"reason"`
}

// withHealth returns m with the fields Up, Lag, Diverged, State, Acknowledges and MayStop filled in from the results of
// the health check, on which the findings rest too. A member that has joined since that check counts as down.
func (m member) withHealth(facts *health.Facts) member {
	known, _ := facts.Member(m.ID)
	m.Up, m.Lag = known.Answers, known.Lag
	m.Diverged = m.Diverged || known.Diverged
	m.State = facts.State(known)
	m.Acknowledges = facts.Acknowledges(known)
	m.MayStop.Yes, m.MayStop.Reason = facts.MayStop(m.ID)
	return m
}

type event struct {
	At       int64   `json:"at"`
	Kind     string  `json:"kind"`
	Node     string  `json:"node"`
	Term     uint64  `json:"term"`
	Previous string  `json:"previous"`
	Cause    string  `json:"cause"`
	Detail   string  `json:"detail"`
	Waited   float64 `json:"waited"` // milliseconds from the loss of the leader until its successor was known
}

func describeCluster(r *request) (any, error) {
	if err := r.may("info"); err != nil {
		return nil, err
	}
	checked := make(chan *health.Facts, 1)
	// Run the health check concurrently with collectReports, because each may wait for a hung node.
	go func() { checked <- r.console.Node.Health(r.Context()) }()
	reports, traffic := r.console.collectReports(r.console.Node.Membership().Members)
	facts := <-checked
	s := r.console.Node.Membership() // read the membership again, because a node may have died during the health check
	members, events := []member{}, []event{}
	for _, m := range s.Members {
		shown := member{ID: m.ID, Address: m.Client, Self: m.Self, Leader: m.Leader, Voter: m.Voter, Diverged: m.Diverged}
		if m.ClockKnown {
			shown.Skew = new(m.ClockSkew.Milliseconds())
		}
		if own, ok := reports[m.ID]; ok {
			own.Latency = status.Histogram{}
			if r.Form.Get("agents") == "0" || own.stale {
				own.Agents = nil
			}
			shown.Report = &own
		}
		members = append(members, shown.withHealth(facts))
	}
	slices.SortFunc(members, func(a, b member) int { return strings.Compare(a.ID, b.ID) })
	for _, e := range s.Events {
		events = append(events, event{
			At: e.At.UnixMilli(), Kind: string(e.Kind), Node: e.Node, Term: e.Term,
			Previous: e.Previous, Cause: string(e.Cause), Detail: e.Detail, Waited: e.Waited.Seconds() * 1000,
		})
	}
	var migration *status.Migration
	if record := r.console.migration(); record.Phase != "" {
		migration = &record
	}
	hints := append(r.console.olderToolHints(r.Request), facts.Hints...)
	return object{"at": time.Now().UnixMilli(), "health": facts.Judge(), "failuresTolerated": facts.FailuresTolerated(),
		"members": members, "events": events, "traffic": traffic, "hints": hints, "checked": facts.Sessions.Checked,
		"upgrade": facts.Upgrade(), "migration": migration, "copy": r.console.isCopy(), "backups": r.console.backupsOf(members)}, nil
}

func (c *Console) migration() status.Migration {
	text, _ := c.Node.Setting(fsm.MigrationSetting)
	record, _ := status.ParseMigration(text)
	return record
}

// isCopy reports whether the cluster is only a copy, because a migration makes the old Redis the authoritative side.
func (c *Console) isCopy() bool { return c.migration().Truth() == status.Source }
