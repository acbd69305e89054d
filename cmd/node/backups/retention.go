package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/node/internal/plural"
)

// Reasons why a backup is exempt from retention, and so is kept in addition to the Config.Keep newest backups.
const (
	keptForKeys   = "every later backup has at most half its keys"
	keptForWrites = "the cluster that took over the destination may lack some of its writes"
)

// protection returns the reason why the i-th newest backup is exempt from retention, or "" if it is not exempt.
func (c *catalog) protection(i int) string {
	e := c.backups[i]
	switch {
	case slices.ContainsFunc(c.labels, func(l label) bool { return l.first && l.backup.number == e.number+1 }):
		return keptForWrites
	case i > 0 && e.keys > 0 && !slices.ContainsFunc(c.backups[:i], func(newer backupFile) bool { return 2*newer.keys > e.keys }):
		return keptForKeys
	}
	return ""
}

// recent returns the names of the backups to keep: the newest Config.Keep backups, and the last backup in each of the
// newest Config.Keep schedule intervals that have one. The second rule keeps unscheduled backups from shortening the
// history. backups must be sorted newest first.
func (c Config) recent(backups []backupFile) map[string]bool {
	names := map[string]bool{}
	intervals := map[time.Time]bool{}
	for i, e := range backups {
		interval := e.at.Truncate(c.Every)
		if i < c.Keep || len(intervals) < c.Keep && !intervals[interval] {
			names[e.name] = true
			intervals[interval] = true
		}
	}
	return names
}

// surplus is a file that retention should remove.
type surplus struct {
	name string
	at   time.Time // time in the file's name, which is slightly before the file was stored
}

// surplusBackups returns the backups that retention should remove, oldest first. It keeps the recent backups (see
// Config.recent), and also the recent ones among the non-empty backups, so that empty backups cannot displace those
// with keys.
func (c *catalog) surplusBackups(config Config) (files []surplus) {
	recent := config.recent(c.backups)
	recentWithKeys := config.recent(slices.DeleteFunc(slices.Clone(c.backups), func(e backupFile) bool { return e.keys == 0 }))
	for i, e := range slices.Backward(c.backups) {
		if !recent[e.name] && !recentWithKeys[e.name] && c.protection(i) == "" {
			files = append(files, surplus{e.name, e.at})
		}
	}
	return files
}

// surplusLog returns the files of the log archive that no retained backup needs: end markers (see segment.endName),
// then segments, then the labels that record the backups' log positions.
func (c *catalog) surplusLog() (files []surplus) {
	type logRange struct {
		logChain    string
		after, last uint64
	}
	var kept []logRange
	for _, e := range c.backups {
		l, _ := c.label(e)
		kept = append(kept, logRange{l.logChain, l.Index, c.retainedUntil(l)})
	}
	newest, _ := c.label(c.backups[0])
	isSurplus := func(s segment) bool {
		// A segment that is not older than the newest backup may belong to a log chain whose first backup is still
		// being uploaded. Keep it, unless it is dated far in the future by a wrong clock.
		isLater := !s.Time.Before(newest.Time) && time.Until(s.Time) < leftoverAge
		return !isLater && !slices.ContainsFunc(kept, func(k logRange) bool { return k.logChain == s.logChain && s.Index > k.after && s.after < k.last })
	}
	for _, s := range c.ends {
		if isSurplus(s) {
			files = append(files, surplus{s.endName(), s.Time})
		}
	}
	for _, s := range c.allSegments() {
		if isSurplus(s) {
			files = append(files, surplus{s.name(), s.Time})
		}
	}
	for _, l := range c.labels {
		if !c.needs(l) {
			files = append(files, surplus{l.name(), l.backup.at})
		}
	}
	return files
}

// needs reports whether a label (the file that records a backup's log position) must be kept: its backup exists or is
// still being uploaded, or the preceding backup exists and the label shows where that backup's segments end.
func (c *catalog) needs(l label) bool {
	number := l.backup.number
	return !c.hasFailed(l) && (c.hasNumber(number) || number > c.backups[0].number || c.hasNumber(number-1))
}

// leftoverAge is the age at which a takeover claim or a partially written file counts as abandoned. It is longer than a
// takeover or the upload of a segment takes. Uploading a backup may take longer, but never runs concurrently with
// retention.
const leftoverAge = time.Hour

// leftovers returns the partial files and takeover claims that killed nodes have left behind: those dated more than
// leftoverAge in the past or, because of a wrong clock, in the future.
func (c *catalog) leftovers() (files []surplus) {
	for _, name := range c.names {
		if claim, isAnswer := strings.CutSuffix(name, refusedSuffix); isAnswer && slices.Contains(c.names, claim) {
			continue // keep a refusal file while the takeover claim that it answers exists, or the claim might be refused again
		}
		at := claimTime(name)
		if m := unfinished.FindStringSubmatch(name); m != nil {
			e, _ := parseName(m[1])
			l, _ := parseLabel(m[1])
			s, _ := parseSegment(m[1])
			end, _ := parseEnd(m[1])
			at = cmp.Or(e.at, l.backup.at, s.Time, end.Time, claimTime(m[1]))
		}
		if !at.IsZero() && time.Since(at).Abs() > leftoverAge {
			files = append(files, surplus{name, at})
		}
	}
	return files
}

// prune applies retention. newest is the name of the backup that has just been verified, and prune fails unless it is
// the newest in the destination. The returned catalog lists the remaining backups.
func (d destination) prune(ctx context.Context, newest string, config Config) (*catalog, error) {
	c, err := d.catalog(ctx)
	if err != nil {
		return nil, err
	}
	if len(c.backups) == 0 || c.backups[0].name != newest {
		return nil, fmt.Errorf("%s is not the newest backup in the listing", d.Address(newest))
	}
	removed, backupsErr := d.removeAll(ctx, c.surplusBackups(config), config)
	c.backups = slices.DeleteFunc(c.backups, func(e backupFile) bool { return removed[e.name] })
	_, logErr := d.removeAll(ctx, slices.Concat(c.surplusLog(), c.leftovers()), config)
	return c, cmp.Or(backupsErr, logErr)
}

// isOverdue reports whether a surplus file is older than Config.Keep backup intervals, so that failing to remove it is
// an error. Failing to remove a younger file, such as an end marker or the label of a failed attempt, is normal in a
// bucket whose S3 Object Lock lasts as long as the retention period.
func (c Config) isOverdue(f surplus) bool {
	return time.Since(f.at).Abs()/c.Every >= time.Duration(c.Keep)
}

// maxRemoveFailures limits the requests to a store that refuses every deletion. After this many consecutive failures,
// removeAll shuffles the remaining files, and after as many again it gives up.
const maxRemoveFailures = 100

// removeAll deletes files, continuing past failures, and returns the names that it removed. It returns an error only if
// an overdue file remains (see Config.isOverdue). It starts with the oldest files, because a bucket's object lock
// covers the younger ones. Many old files may be under a legal hold, though, so after maxRemoveFailures consecutive failures
// it continues in random order.
func (d destination) removeAll(ctx context.Context, files []surplus, config Config) (removed map[string]bool, err error) {
	slices.SortStableFunc(files, func(a, b surplus) int { return a.at.Compare(b.at) })
	removed = map[string]bool{}
	var first error
	refusals := 0
	for i := range files {
		if refusals == maxRemoveFailures {
			rest := files[i:]
			rand.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
		}
		err := d.remove(ctx, files[i].name)
		if err == nil {
			removed[files[i].name] = true
			refusals = 0
			continue
		}
		first = cmp.Or(first, err)
		refusals++
		if refusals == 2*maxRemoveFailures || ctx.Err() != nil || errors.Is(err, errStalled) {
			break
		}
	}
	if slices.ContainsFunc(files, func(f surplus) bool { return !removed[f.name] && config.isOverdue(f) }) {
		return removed, fmt.Errorf("%s could not be removed: %w", plural.Of(len(files)-len(removed), "file"), first)
	}
	return removed, nil
}
