package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"holdfast/internal/timetext"
)

// Cause names a kind of finding. Alerts and scripts match on these names, so they never change. docs/operate/monitor.md
// lists them all.
type Cause string

// The causes of findings. docs/operate/monitor.md explains each.
const (
	NotJoined           Cause = "not_joined"
	TwoHistories        Cause = "two_histories"
	NoQuorum            Cause = "no_quorum"
	NoLeader            Cause = "no_leader"
	WriteFailed         Cause = "write_failed"
	Disputed            Cause = "disputed"
	MemberDown          Cause = "member_down"
	MemberSilent        Cause = "member_silent"
	MemberStopping      Cause = "member_stopping"
	MemberCutOff        Cause = "member_cut_off"
	MemberBehind        Cause = "member_behind"
	MemberSlow          Cause = "member_slow"
	Diverged            Cause = "diverged"
	LinkDown            Cause = "link_down"
	LinkSlow            Cause = "link_slow"
	DisksSlow           Cause = "disks_slow"
	NetworkSlow         Cause = "network_slow"
	ProcessorSlow       Cause = "processor_slow"
	DiskUnfit           Cause = "disk_unfit"
	DiskNearlyFull      Cause = "disk_nearly_full"
	SnapshotFailed      Cause = "snapshot_failed"
	MemoryFull          Cause = "memory_full"
	MemoryNearlyFull    Cause = "memory_nearly_full"
	CertificateExpired  Cause = "certificate_expired"
	CertificateLastDay  Cause = "certificate_last_day"
	CertificateExpiring Cause = "certificate_expiring"
	ReloadRefused       Cause = "reload_refused"
	ClockSkew           Cause = "clock_skew"
	LogClockAhead       Cause = "log_clock_ahead"
	BackupFailed        Cause = "backup_failed"
	BackupOverdue       Cause = "backup_overdue"
	BackupMissing       Cause = "backup_missing"
	RetentionFailed     Cause = "retention_failed"
	ArchiveBehind       Cause = "archive_behind"
	ArchiveGap          Cause = "archive_gap"
	SessionsEvicted     Cause = "sessions_evicted"
	AnonymousEvicted    Cause = "anonymous_sessions_evicted"
	PolicyMisfit        Cause = "policy_misfit"
	SessionsUnreadable  Cause = "sessions_unreadable"
	LoginsDropped       Cause = "logins_dropped"
	SettingsDiffer      Cause = "settings_differ"
	SettingIgnored      Cause = "setting_ignored"
	SeparateClusters    Cause = "separate_clusters"
	CertificateUnfit    Cause = "certificate_unfit"
	AddressShared       Cause = "address_shared"
	HeldBack            Cause = "version_held_back"
	ACLFileDiffers      Cause = "acl_file_differs"
	UnsafeRule          Cause = "acl_rule_unsafe"
	PolicyUnsafe        Cause = "policy_unsafe"
	OutdatedRecipe      Cause = "recipe_outdated"
	CommandsRefused     Cause = "commands_refused"
	HandshakesThrottled Cause = "handshakes_throttled"
	MaxClientsReached   Cause = "maxclients_reached"
	AgentFull           Cause = "agent_full"
	AgentNotReady       Cause = "agent_not_ready"
	AgentSilent         Cause = "agent_silent"
)

// The thresholds beyond which a figure becomes a finding.
const (
	day = 24 * time.Hour

	fullMemory      = 0.8 // fraction of maxmemory from which memory counts as nearly full
	freeDisk        = 0.1 // free fraction of the file system below which a disk can count as nearly full
	maxSkew         = 500 * time.Millisecond
	certificateTime = 14 * day
	evictionTime    = 10 * time.Minute // how long after a session's eviction the warning about it lasts
	holdBackTime    = day              // how long the cluster version may be held back without a warning; an upgrade takes less
)

// examination collects the findings that follow from one set of Facts.
type examination struct {
	*Facts
	criticals, warnings []Finding
}

// findings returns the critical findings, then the warnings. Within a level, findings that may explain others come
// first.
func (f *Facts) findings() []Finding {
	e := examination{Facts: f, criticals: []Finding{}}
	for _, m := range f.Members {
		e.checkHistory(m)
	}
	e.checkOldCopies()
	e.checkWrites()
	e.checkSlowness()
	e.checkDegraded()
	for _, check := range []func(Member){
		e.checkState, e.checkStrangers, e.checkLinks, e.checkDisk, e.checkCertificates, e.checkClock, e.checkHandshakes, e.checkClients,
	} {
		for _, m := range f.Members {
			check(m)
		}
	}
	e.checkClientAddresses()
	e.checkAgents()
	e.checkMemory()
	e.checkDispute()
	e.checkKeyspace()
	e.checkBackups()
	e.checkSessions()
	e.checkSettings()
	e.checkUpgrade()
	e.checkRefusals()
	return append(e.criticals, e.warnings...)
}

func (e *examination) critical(cause Cause, node, remedy, format string, args ...any) {
	e.criticals = append(e.criticals, Finding{Level: Critical, Cause: cause, Node: node, Summary: fmt.Sprintf(format, args...), Remedy: remedy})
}

func (e *examination) warn(cause Cause, node, remedy, format string, args ...any) {
	e.warnings = append(e.warnings, Finding{Level: Warning, Cause: cause, Node: node, Summary: fmt.Sprintf(format, args...), Remedy: remedy})
}

const keepDirectories = "Keep every data directory, and see docs/operate/recover.md#two-histories."

// checkOldCopies reports nodes that ran from an old copy of their data directory, and so may have a second log history,
// and that are waiting to be readmitted. It reports a node other than this one only if no quorum answers, because a
// leader would otherwise readmit that node.
func (e *examination) checkOldCopies() {
	if e.OldCopy != "" && len(e.Members) == 0 {
		e.critical(TwoHistories, e.Self, keepDirectories,
			"%s ran from an old copy of its data, and no leader has admitted it again (%s).", e.Self, e.OldCopy)
	}
	for _, m := range e.Members {
		if m.Rejoins && len(e.voters(answers)) < e.quorum() {
			e.critical(TwoHistories, m.ID, keepDirectories, "%s ran from an old copy of its data, and no majority is left to admit it again.", m.ID)
		}
	}
}

func (e *examination) checkHistory(m Member) {
	switch {
	case m.Forked != "":
		e.critical(TwoHistories, m.ID, keepDirectories, "%s has committed entries that a leader lacks, and does not follow it.", m.ID)
	case m.Stale != "":
		e.critical(TwoHistories, m.ID, keepDirectories, "%s may serve old data (%s).", m.ID, m.Stale)
	}
}

func (e *examination) checkWrites() {
	voters := len(e.voters(anyone))
	reached := e.voters(answers)
	storing := len(e.voters(canStore))
	_, led := e.leader()
	follower, ledElsewhere := e.followerOfUnreached()
	switch {
	case voters == 0:
		e.critical(NotJoined, "", "Its state: "+e.Waiting, "This node has not joined a cluster yet, or waits to be admitted again.")
	case len(reached) < e.quorum() && e.WriteError != "":
		e.critical(NoQuorum, "", "Ask the other nodes too, then bring a node back or repair the network. "+
			"Only if the majority is permanently lost, run holdfast recover.",
			"No quorum: this node reaches %d of %d voters, so commands fail.", len(reached), voters)
	case storing < e.quorum() && len(reached) >= e.quorum() && len(e.criticals) == 0:
		// Blame the disks only if there is no earlier critical finding, because voters also cannot store entries if the
		// log has forked into two histories.
		unfit := slices.DeleteFunc(reached, canStore)[0]
		e.critical(NoQuorum, "", diskRemedy(unfit),
			"No quorum: %d of %d voters can store entries, so writes fail. %s", storing, voters, diskTrouble(unfit))
	case !led && ledElsewhere:
		e.critical(MemberCutOff, e.Self, checkNetwork+" Ask "+follower.ID+" about the rest of the cluster.",
			"%s has no contact with the leader, which according to %s is %s.", e.Self, follower.ID, follower.Leader)
	case !led && len(e.voters(hasReported)) < e.quorum():
		e.critical(MemberCutOff, e.Self, checkNetwork+" Ask another node about the rest of the cluster.",
			"%s knows no leader, and too few other nodes have answered to tell whether the cluster has one.", e.Self)
	case !led:
		e.critical(NoLeader, "", "Commands wait meanwhile. If it lasts, check the nodes' logs, disks and network.",
			"The nodes are electing a leader.")
	case e.WriteError != "":
		e.critical(WriteFailed, "", "Check the load, the disks and the network of this node and of the leader.",
			"A test write at %s failed: %s.", e.Self, e.WriteError)
	}
}

func diskTrouble(m Member) string {
	if m.DiskFault == DiskGone {
		return fmt.Sprintf("The data directory of %s was deleted, moved or replaced.", m.ID)
	}
	if m.NoRoom && m.DiskError == "" {
		return fmt.Sprintf("The disk of %s is full.", m.ID)
	}
	return fmt.Sprintf("The disk of %s fails: %s.", m.ID, cmp.Or(m.DiskError, "it is full, stalled or gone"))
}

func diskRemedy(m Member) string {
	const replace = " Replace the disk only once holdfast may-stop allows it."
	switch {
	case m.DiskFault == DiskGone:
		return "If the data directory was moved, move it back. Otherwise restart the node with an empty directory once holdfast may-stop " +
			"allows it. If it does not, stop no node before holdfast backup --full has saved the keys from the leader."
	case m.DiskFault == DiskFull || m.NoRoom:
		return "Free space outside the data directory, or enlarge the volume." + replace
	case m.DiskFault == DiskStalled:
		return "Check what else uses the disk, and whether the volume is throttled or detached." + replace
	case m.DiskFault == DiskFailing:
		return "Check the kernel's log, and whether the file system is read-only." + replace
	}
	return "The node's log says what is wrong with its disk. Delete nothing in the data directory." + replace
}

func (e *examination) checkState(m Member) {
	switch e.State(m) {
	case Down, Silent, Unreachable:
		e.checkAbsent(m)
	case Quarantined:
		e.critical(Diverged, m.ID, "The node repairs itself from the leader. Keep its log and the snapshots for a bug report.",
			"%s is quarantined: its state differs from the majority's.", m.ID)
	case Stopping:
		e.warn(MemberStopping, m.ID, "Stop no other node until it is back.", "%s is stopping.", m.ID)
	case CutOff:
		e.warn(MemberCutOff, m.ID, checkNetwork, "%s has no contact with the leader %s.", m.ID, e.Leader)
	case Behind:
		e.warn(MemberBehind, m.ID, "If it does not catch up, check its disk and network.",
			"%s does not keep up with the log, and is %d entries behind.", m.ID, m.Lag)
	}
}

func (e *examination) checkDisk(m Member) {
	enough := max(1<<30, 2*uint64(e.Memory.Used)) // free bytes that suffice for the next snapshots, however large the file system is
	switch {
	case m.Answers && (m.NoRoom || m.DiskError != "" || !canStore(m) && m.Forked == ""):
		e.critical(DiskUnfit, m.ID, diskRemedy(m), "%s", diskTrouble(m))
	case m.DiskFree < enough && float64(m.DiskFree) < freeDisk*float64(m.DiskSize):
		e.warn(DiskNearlyFull, m.ID, "Free space outside the data directory, or enlarge the volume.",
			"The disk of %s is nearly full.", m.ID)
	}
	if m.SnapshotError != "" {
		e.warn(SnapshotFailed, m.ID, "Its log grows meanwhile. Check its disk.",
			"The last snapshot of %s failed: %s.", m.ID, m.SnapshotError)
	}
}

func (e *examination) checkCertificates(m Member) {
	const remedy = "Renew the certificate, or remove it if it is a CA that is no longer used; the node reloads the files."
	for _, why := range m.RefusedFiles {
		e.warn(ReloadRefused, m.ID, "Fix the files before the node restarts, because it would not start with them.",
			"%s could not reload its changed files, and still uses the old ones: %s.", m.ID, why)
	}
	for _, c := range m.Certificates {
		switch left := c.Expires.Sub(e.Now); {
		case left <= 0:
			e.critical(CertificateExpired, m.ID, remedy, "A certificate of %s has expired: %s.", m.ID, c.Name)
		case left < day:
			e.warn(CertificateLastDay, m.ID, remedy, "A certificate of %s expires within a day: %s.", m.ID, c.Name)
		case left < certificateTime:
			e.warn(CertificateExpiring, m.ID, remedy, "A certificate of %s expires within 14 days: %s.", m.ID, c.Name)
		}
	}
}

func (e *examination) checkClock(m Member) {
	if m.Answers && m.Skew.Abs() > maxSkew {
		e.warn(ClockSkew, m.ID, "Check NTP on its host.", "The clock of %s is off by %d ms.", m.ID, m.Skew.Milliseconds())
	}
}

// checkDispute reports states that differ while the nodes cannot tell which is right. Any member's report suffices,
// because this node may have missed the check. The summary names the member that differs from the most others.
func (e *examination) checkDispute() {
	var odd Member
	for _, m := range e.Members {
		if len(m.DiffersFrom) > len(odd.DiffersFrom) {
			odd = m
		}
	}
	const summary = "The nodes' states differ, and no majority agrees."
	const remedy = "Start any voter that is down, because its state may settle this. Otherwise decide from the keys which node is right, " +
		"make it the leader with holdfast member handover ID, and restart the nodes that differ from it with empty data directories, one at a time. " +
		"Keep the old directories, and see docs/operate/failures.md#settle-a-dispute."
	switch {
	case odd.ID != "":
		e.critical(Disputed, "", remedy, "%s %s differs from %s, and an unchecked copy of a state is no second vote for it.",
			summary, odd.ID, strings.Join(odd.DiffersFrom, ", "))
	case e.Disputed:
		e.critical(Disputed, "", remedy, summary)
	}
}

func (e *examination) checkKeyspace() {
	if e.LogAhead > 0 {
		e.critical(LogClockAhead, "", "Check NTP on all hosts.",
			"The log's clock is %s ahead of the nodes' clocks, so no key expires.", timetext.Duration(e.LogAhead))
	}
}

func (e *examination) checkSessions() {
	const detect = "Revoking a user's sessions can miss these. holdfast sessions detect --apply sets a policy that fits."
	if e.Sessions.LastEvicted.After(e.Now.Add(-evictionTime)) {
		e.warn(SessionsEvicted, "", "Add memory, or protect the sessions with POLICY SET PREFIX EVICT never.",
			"Sessions were evicted in the last 10 minutes, which logs their users out.")
	}
	for _, m := range e.Sessions.Misfits {
		e.warn(PolicyMisfit, "", detect, "The session policy of the prefix %q %s.", m.Prefix, m.Warning)
	}
	for _, d := range e.Sessions.DroppedLogins {
		e.warn(LoginsDropped, "", d.Remedy+" See docs/guide/sessions.md#marks.",
			"The fence of the prefix %q seems to drop real logins: in the last hour, users logged in again right after %d dropped writes.", d.Prefix, d.Count)
	}
	for _, g := range e.Sessions.Gaps {
		e.warn(PolicyMisfit, "", g.Remedy, "Some %s.", g.Problem)
	}
	for _, g := range e.Sessions.Guests {
		remedy := fmt.Sprintf("If that id stands for guests, logouts get no fence and all guests share one CAP: run POLICY SET %q GUEST %s. "+
			"If it is a real user, set GUEST off.", g.Prefix, g.ID)
		e.warn(PolicyMisfit, "", remedy, "The user %s has %d of the %d sessions under the prefix %q.", g.ID, g.Own, g.All, g.Prefix)
	}
	if e.Sessions.Unreadable > 0 {
		e.warn(SessionsUnreadable, "", "SESSION STATS shows under which prefix they are, and SESSION EXPLAIN why.",
			"Revoking a user's sessions can miss those whose user Holdfast cannot read. Unreadable sessions: %d.", e.Sessions.Unreadable)
	}
}

func (e *examination) checkSettings() {
	for _, m := range e.Members {
		for _, ignored := range m.Ignored {
			e.warn(SettingIgnored, m.ID, "Correct or remove the setting, and restart the node.", "At %s, %s.", m.ID, ignored)
		}
	}
	e.compare(func(m Member) map[string]string { return m.Settings }, func(value string, _ int) string { return value })
	e.compare(func(m Member) map[string]string { return m.Secrets }, func(_ string, nth int) string { return fmt.Sprint("value ", nth) })
}

// compare warns of each flag whose value differs among the members that report it; different releases report different
// flags. flags returns a member's values by flag name, and show formats the nth distinct value of a flag for the
// message.
func (e *examination) compare(flags func(Member) map[string]string, show func(value string, nth int) string) {
	distinct, holders := map[string][]string{}, map[string][]string{}
	for _, m := range e.Members {
		for name, value := range flags(m) {
			if !slices.Contains(distinct[name], value) {
				distinct[name] = append(distinct[name], value)
			}
			shown := "none"
			if value != "" {
				shown = show(value, slices.Index(distinct[name], value)+1)
			}
			holders[name] = append(holders[name], m.ID+" has "+shown)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(distinct)) {
		if len(distinct[name]) > 1 {
			e.warn(SettingsDiffer, "", "Give all nodes the same value, and restart them one at a time.",
				"The nodes differ in --%s: %s.", name, strings.Join(holders[name], ", "))
		}
	}
}
