package healthcheck

import (
	"strings"

	"holdfast/cluster/health"
	"holdfast/cluster/status"
	"holdfast/fsm"
)

// oldPHPScript is the script with which examples/php/SessionHandler.php of release 0.5.0 saves every session.
const oldPHPScript = `if redis.call('GET', KEYS[1]) ~= ARGV[1] then return -1 end
local reply = ARGV[2] and redis.pcall(ARGV[2], KEYS[2], unpack(ARGV, 3))
redis.call('DEL', KEYS[1])
return reply`

// describeUpgrade adds the facts about the cluster version, and about the recipes of earlier releases.
func (c *Checker) describeUpgrade(f *health.Facts, s *status.Status) {
	withCRLF := strings.ReplaceAll(oldPHPScript, "\n", "\r\n")
	f.Sessions.LastOldPHPHandler = timeOf(max(c.Machine.ScriptRanAt(oldPHPScript), c.Machine.ScriptRanAt(withCRLF)))
	f.Versions = health.Versions{Latest: int(fsm.LatestVersion), WindowEnd: s.WindowEnd, HeldUntil: s.HeldUntil}
	if c.Replica.Formed() || c.Dir.RecordedVersion() == fsm.LatestVersion { // until then, Status only assumes a version
		f.Versions.Current = int(s.Version)
	}
	for _, m := range s.Members {
		hello := c.Peers.LastHello(m.ID) // that of an absent member too
		supports, allows := hello.Supports(), hello.Allows()
		if m.Self {
			supports, allows = fsm.LatestVersion, m.Allows
		}
		switch {
		case !m.Self && hello.NodeID == "":
			f.Versions.Unknown = true
		case supports < fsm.LatestVersion:
			f.Versions.Older = append(f.Versions.Older, m.ID)
		case allows < fsm.LatestVersion:
			f.Versions.Limited = append(f.Versions.Limited, m.ID)
		}
		if m.Reachable && s.Version < fsm.LatestVersion && m.Allows <= s.Version {
			f.HeldBackBy = append(f.HeldBackBy, m.ID)
		}
	}
}
