package backups

import (
	"maps"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/node/backups/store"
)

// manual has the rules of "Retention" in docs/operate/backup.md and docs/internals/transfer.md.
// It shares only the parsers of names with retention.go.
type manual struct {
	Config
	lock      time.Duration
	succeeded []string // the last backups of clusters whose successors lack some of their writes

	past     map[string]storedFile
	backups  []backupFile      // that exist, the newest first
	withKeys []backupFile      // of those
	labels   map[string]label  // by the name of every backup that has existed
	next     map[string]uint64 // by the name of a backup, the index of the one that was made after it in its chain
}

// read takes in what a destination has and has had.
func (m *manual) read(files, past map[string]storedFile) {
	m.past = past
	m.backups = backupFilesOf(slices.Collect(maps.Keys(files)))
	m.withKeys = slices.DeleteFunc(slices.Clone(m.backups), func(e backupFile) bool { return e.keys == 0 })
	m.labels = map[string]label{}
	for _, name := range slices.Concat(slices.Collect(maps.Keys(files)), slices.Collect(maps.Keys(past))) {
		l, ok := parseLabel(name)
		arrived := !files[l.backup.name].at.IsZero() || !past[l.backup.name].at.IsZero()
		if ok && arrived && l.Index >= m.labels[l.backup.name].Index {
			m.labels[l.backup.name] = l
		}
	}
	m.next = map[string]uint64{}
	for _, e := range m.backups {
		for _, l := range m.labels {
			if l.logChain == m.labels[e.name].logChain && l.backup.number == e.number+1 {
				m.next[e.name] = max(m.next[e.name], l.Index)
			}
		}
	}
}

// explain returns the rule by which a file is there just after a backup, or "".
func (m *manual) explain(name string, file storedFile) string {
	age := time.Since(file.at) - checkDelay
	e, isBackup := parseName(name)
	l, isLabel := parseLabel(name)
	s, isSegment := parseSegment(name)
	end, isEnd := parseEnd(name)
	isLeftover := strings.HasSuffix(name, store.PartialSuffix) || claimName.MatchString(name)
	switch {
	case isBackup && m.isRecent(e, m.backups):
		return "recent backup"
	case isBackup && m.isRecent(e, m.withKeys):
		return "recent backup with keys"
	case isBackup && e.keys > 0 && !m.hasBackup(func(later backupFile) bool { return later.number > e.number && 2*later.keys > e.keys }):
		return "backup kept for its keys"
	case slices.Contains(m.succeeded, name):
		return "backup kept for its writes"
	case isLabel && slices.Contains(m.backups, l.backup):
		return "label of a backup"
	case isLabel && m.hasNumber(l.backup.number-1) && !m.hasNumber(l.backup.number):
		return "label that ends the log of a backup"
	case isSegment && m.followsBackup(s):
		return "log of a backup"
	case isEnd && m.followsBackup(end):
		return "end marker in the log of a backup"
	case isLeftover && age <= time.Hour:
		return "claim or partial file of the last hour"
	case isLeftover && time.Since(m.past[strings.TrimSuffix(name, refusedSuffix)].gone) <= checkDelay:
		return "answer to a claim that has just been removed"
	case age < m.lock:
		return "locked"
	}
	return ""
}

func (m *manual) hasBackup(matches func(backupFile) bool) bool {
	return slices.ContainsFunc(m.backups, matches)
}

func (m *manual) hasNumber(n int) bool {
	return m.hasBackup(func(e backupFile) bool { return e.number == n })
}

// isRecent reports whether a backup is among the newest of some, or the last in one of their last intervals.
func (m *manual) isRecent(e backupFile, among []backupFile) bool {
	lasts := slices.CompactFunc(slices.Clone(among), func(a, b backupFile) bool { return a.at.Truncate(m.Every).Equal(b.at.Truncate(m.Every)) })
	return slices.Contains(among[:min(m.Keep, len(among))], e) || slices.Contains(lasts[:min(m.Keep, len(lasts))], e)
}

// followsBackup reports whether a segment has entries between a backup that exists and the one that was made after it.
func (m *manual) followsBackup(s segment) bool {
	if !s.Time.Before(m.labels[m.backups[0].name].Time) {
		return true
	}
	return m.hasBackup(func(e backupFile) bool {
		own := m.labels[e.name]
		next, hasNext := m.next[e.name]
		return own.logChain == s.logChain && s.Index > own.Index && (!hasNext || s.after < next)
	})
}
