package console

import (
	"fmt"
	"time"

	"holdfast/fsm"
)

// health is the cluster's worst problem in a sentence.
type health struct {
	Level   string `json:"level"` // ok, warning or critical
	Summary string `json:"summary"`
	Remedy  string `json:"remedy"`
}

// From where on a figure is a problem.
const (
	fullShare       = 0.9
	maxLag          = 10_000 // entries
	maxSkew         = 500    // milliseconds
	certificateTime = 14 * 24 * time.Hour
)

func critical(remedy, format string, args ...any) health {
	return health{"critical", fmt.Sprintf(format, args...), remedy}
}

func warning(remedy, format string, args ...any) health {
	return health{"warning", fmt.Sprintf(format, args...), remedy}
}

func judge(members []member, disputed bool, now time.Time) health {
	voters, up, leader := 0, 0, ""
	var worst health
	for _, m := range members {
		if m.Voter {
			voters++
		}
		if m.Voter && m.Up {
			up++
		}
		if m.Leader && m.Up {
			leader = m.ID
		}
		if h := judgeMember(m, now); worst.Level == "" || h.Level == "critical" && worst.Level != "critical" {
			worst = h
		}
	}
	spare := up - (voters/2 + 1)
	switch {
	case voters == 0:
		return critical("Start the other nodes, and check --join and --bootstrap-expect.", "This node has not joined a cluster yet.")
	case spare < 0:
		return critical("Bring a node back or mend the network. If the majority is lost for good, run holdfast recover.",
			"No quorum: this node reaches %d of %d voters, so commands fail.", up, voters)
	case leader == "":
		return critical("Commands wait meanwhile. If it lasts, check the nodes' logs and disks.", "The nodes are electing a leader.")
	case disputed:
		return critical("Decide by DEBUG DIGEST which node is right, back it up, and recover from it.", "The nodes' states differ, and no majority agrees.")
	case worst.Level != "":
		if spare == 0 && voters > 1 {
			worst.Summary += " One more failure stops the cluster."
		}
		return worst
	case spare == 0:
		return health{"ok", fmt.Sprintf("Healthy: %s leads, but the cluster survives no failure.", leader), "Run three nodes for failover."}
	}
	return health{"ok", fmt.Sprintf("Healthy: %s leads, and any %d of the %d voters can fail.", leader, spare, voters), ""}
}

// withMisfits turns health without a problem into a warning if a session policy does not fit its keys: then logouts and
// revokes silently miss sessions.
func withMisfits(h health, all []fsm.PrefixStats) health {
	for _, s := range all {
		if h.Level == "ok" && s.Warning != "" {
			return warning("A revoke by user can miss them. holdfast sessions detect proposes a policy that fits.",
				"The session policy of the prefix %q %s.", s.Prefix, s.Warning)
		}
	}
	return h
}

// judgeMember returns the zero value if all is well.
func judgeMember(m member, now time.Time) health {
	r := m.Report
	switch {
	case !m.Up:
		return warning("Restart it. If it is gone for good, remove it and add a new node.", "%s is down; the others keep serving.", m.ID)
	case m.Diverged:
		return critical("It repairs itself. Keep its log and the snapshots for a bug report.", "%s is quarantined: its state differs from the majority's.", m.ID)
	case r == nil:
		return health{}
	case r.DiskError != "":
		return critical("Free space or replace the disk.", "The disk of %s fails: %s.", m.ID, r.DiskError)
	case r.Certificate != 0 && r.Certificate <= now.UnixMilli():
		return critical("Replace the files; the node reloads them.", "A certificate of %s has expired.", m.ID)
	case r.MemoryLimit > 0 && !r.Evicts && float64(r.Memory) >= fullShare*float64(r.MemoryLimit):
		return warning("Writes fail with OOM at the limit. Delete keys, add memory or enable eviction.", "Memory is %d%% full.", 100*r.Memory/r.MemoryLimit)
	case r.DiskSize > 0 && r.DiskFree < 1<<30 && float64(r.DiskFree) < (1-fullShare)*float64(r.DiskSize):
		return warning("Free space or enlarge the volume.", "The disk of %s is nearly full.", m.ID)
	case r.Certificate != 0 && r.Certificate < now.Add(certificateTime).UnixMilli():
		return warning("Replace the files; the node reloads them.", "A certificate of %s expires within 14 days.", m.ID)
	case m.Skew != nil && max(*m.Skew, -*m.Skew) > maxSkew:
		return warning("Check NTP on its host.", "The clock of %s is off by %d ms.", m.ID, *m.Skew)
	case m.Lag > maxLag:
		return warning("If it does not catch up, check its disk and network.", "%s is %d entries behind.", m.ID, m.Lag)
	case m.Leader && r.Scheduled != nil && r.Scheduled.Error != "":
		return warning(r.Scheduled.Error, "The last scheduled backup failed.")
	}
	return health{}
}
