package health

import (
	"cmp"
	"time"

	"holdfast/internal/timetext"
)

const (
	// A backup is overdue after 1.5 backup intervals plus backupGrace, but never within backupGrace of the reporting
	// node's start.
	backupGrace  = time.Minute
	archiveGrace = 10 * time.Second // lag of the log archive that is tolerated on top of two archiving intervals
	incidentTime = time.Hour        // how long a lost backup or a gap in the log archive is reported
)

// checkBackups checks the scheduled backups and the log archive. It uses the report of the leader, which writes them.
// If the leader reports no schedule, it uses the report of this node or any other.
func (e *examination) checkBackups() {
	leader, _ := e.leader()
	self, _ := e.Member(e.Self)
	for _, m := range append([]Member{leader, self}, e.Members...) {
		if m.Backups != nil {
			e.checkSchedule(m)
			break
		}
	}
	for _, m := range e.Members {
		if m.Backups != nil && m.Backups.Unseen != "" {
			e.warn(BackupMissing, m.ID, m.Backups.Unseen, "%s cannot find the last backup.", m.ID)
		}
	}
	if leader.Backups != nil && leader.Backups.Archive != nil {
		e.checkArchive(leader.Backups.Archive)
	} else if leader.Uptime > 0 && self.Backups != nil && self.Backups.Archive != nil {
		e.warn(ArchiveBehind, "", "Give it --backup-log-every, or finish the upgrade.", "The leader %s does not archive the log.", leader.ID)
	}
}

func (e *examination) checkSchedule(m Member) {
	b := m.Backups
	if b.Error != "" {
		e.warn(BackupFailed, "", b.Error, "The last scheduled backup failed.")
	}
	if m.Uptime > backupGrace && b.Last.Before(e.Now.Add(-3*b.Every/2-backupGrace)) {
		e.warnOfOverdue(b)
	}
	if e.Now.Sub(b.Lost.At) < incidentTime {
		e.warn(BackupMissing, "", "The leader makes a new one. Check that all nodes share the destination, and that nothing else removes files there.",
			"The verified backup %s has vanished in the last hour.", b.Lost.What)
	}
	if b.Retention != "" {
		e.warn(RetentionFailed, "", b.Retention, "Old backups cannot be removed.")
	}
}

// warnOfOverdue warns that a scheduled backup is overdue. It has a separate text for a cluster without any backup,
// because a restored cluster has no record of its predecessor's backups.
func (e *examination) warnOfOverdue(b *Backups) {
	if b.Last.IsZero() {
		e.warn(BackupOverdue, "", "After a restore or recovery, it first makes sure that the old cluster has stopped writing backups. "+
			"If this lasts, check the leader's log and its backup settings.", "This cluster has not completed a backup of its own yet.")
		return
	}
	e.warn(BackupOverdue, "", "Check the leader's log and its backup settings.",
		"The last verified backup is %s old, although one is due every %s.", timetext.Duration(e.Now.Sub(b.Last)), timetext.Duration(b.Every))
}

func (e *examination) checkArchive(a *Archive) {
	if a.Error != "" || a.Lag > 2*a.Every+archiveGrace {
		e.warn(ArchiveBehind, "", cmp.Or(a.Error, "The backup destination is slow, or the archive waits for its first backup: see the leader's log."),
			"The log archive is %s behind.", timetext.Duration(a.Lag))
	}
	if e.Now.Sub(a.Gap.At) < incidentTime {
		e.warn(ArchiveGap, "", "The archive starts again from a new backup. holdfast backups list shows what can be restored.",
			"The log archive has had a gap in the last hour: %s.", a.Gap.What)
	}
}
