package bugreport

import (
	"context"
	"io"
	"runtime"
	"time"

	"holdfast/cluster/health"
	"holdfast/cluster/status"
)

// safeCauses are the findings whose summaries are kept. The others can quote prefixes, user ids or the errors of backups, so
// a report has only their cause, level and node.
var safeCauses = allow(`address_shared agent_full agent_not_ready agent_silent certificate_expired certificate_expiring certificate_last_day
	clock_skew disk_nearly_full disk_unfit disks_slow disputed diverged handshakes_throttled link_down link_slow log_clock_ahead
	maxclients_reached member_behind member_cut_off member_down member_silent member_slow member_stopping network_slow no_leader
	no_quorum not_joined processor_slow separate_clusters snapshot_failed two_histories version_held_back write_failed`)

// nodeStatus is the content of status.json: the cluster as one node sees it.
type nodeStatus struct {
	At                    time.Time
	Node, Cluster, Leader string
	Release, Platform     string
	Processors            int
	ClusterVersion        int
	Health                health.Level
	FailuresTolerated     int
	Findings              []finding
	Members               []member
	Events                []status.Event
	Agents                []status.Agent
}

type finding struct {
	Level         health.Level
	Cause         health.Cause
	Node, Summary string
}

type member struct {
	ID, Uptime string
	Voter      bool
	State      health.State
	Lag        uint64
}

func (c *Collector) writeStatus(w io.Writer) error {
	facts := c.Node.Health(context.Background())
	verdict := facts.Judge()
	cluster := c.Node.Membership()
	s := nodeStatus{
		At: facts.Now, Node: facts.Self, Cluster: cluster.ClusterID, Leader: facts.Leader, ClusterVersion: int(cluster.Version),
		Release: c.Release, Platform: runtime.GOOS + "/" + runtime.GOARCH, Processors: runtime.GOMAXPROCS(0),
		Health: verdict.Level, FailuresTolerated: facts.FailuresTolerated(), Findings: redactFindings(verdict.Findings), Agents: c.Server.Agents(),
	}
	for _, m := range facts.Members {
		s.Members = append(s.Members, member{m.ID, m.Uptime.Round(time.Second).String(), m.Voter, facts.State(m), m.Lag})
	}
	for _, e := range cluster.Events {
		s.Events = append(s.Events, status.Event{
			At: e.At, Kind: e.Kind, Node: e.Node, Term: e.Term, Index: e.Index, Previous: e.Previous, Cause: e.Cause,
			Detail: withoutQuotations(e.Detail), Waited: e.Waited,
		})
	}
	return writeJSON(w, s)
}

func redactFindings(findings []health.Finding) (safe []finding) {
	for _, f := range findings {
		summary := withheld
		if safeCauses[string(f.Cause)] {
			summary = withoutQuotations(f.Summary)
		}
		safe = append(safe, finding{f.Level, f.Cause, f.Node, summary})
	}
	return safe
}
