package backups

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
)

// catalog is the inventory of a destination: its backups, their labels (marker files that record a backup's log
// position), and the archive's segments. It is parsed from file names alone.
type catalog struct {
	backups  []backupFile // sorted newest first
	labels   []label
	segments map[string][]segment // keyed by log chain id; each slice is sorted by the index at which a segment begins
	// ends holds the segments for which an end marker exists. An end marker is a small file that proves how far a log
	// chain has reached, even if the segment itself is lost.
	ends  []segment
	names []string // every listed file name, including those that could not be parsed
}

// catalog lists the destination and returns its inventory. A leader may be writing concurrently, so catalog lists the
// backups both before and after it lists the labels and segments, and keeps only the backups that are in both listings.
// No such backup can wrongly appear to lack its label or segments, because a leader adds a backup after its label and
// removes it before its segments.
func (d destination) catalog(ctx context.Context) (*catalog, error) {
	before, err := d.list(ctx, "", "")
	if err != nil {
		return nil, err
	}
	labels, err := d.list(ctx, labelFolder, "")
	if err != nil {
		return nil, err
	}
	segments, err := d.list(ctx, logFolder, "")
	if err != nil {
		return nil, err
	}
	after, err := d.list(ctx, "", "")
	if err != nil {
		return nil, err
	}
	slices.Sort(after)
	lasting := slices.DeleteFunc(before, func(name string) bool {
		_, found := slices.BinarySearch(after, name)
		return !found
	})
	return catalogOf(slices.Concat(lasting, labels, segments)), nil
}

func catalogOf(names []string) *catalog {
	c := &catalog{backups: backupFilesOf(names), segments: map[string][]segment{}, names: names}
	for _, name := range names {
		if s, ok := parseSegment(name); ok {
			c.segments[s.logChain] = append(c.segments[s.logChain], s)
		} else if s, ok := parseEnd(name); ok {
			c.ends = append(c.ends, s)
		} else if l, ok := parseLabel(name); ok {
			c.labels = append(c.labels, l)
		}
	}
	for _, logChain := range c.segments {
		slices.SortFunc(logChain, func(a, b segment) int { return cmp.Or(cmp.Compare(a.after, b.after), cmp.Compare(a.Index, b.Index)) })
	}
	return c
}

// label returns the label of a backup. If the backup has none (release 0.1.0 writes no labels), it returns a label
// derived from the backup's name, and false. Attempts within the same second produce several labels for one name; the
// label with the highest index describes the stored file.
func (c *catalog) label(e backupFile) (_ label, found bool) {
	best := label{backup: e, logChain: noLogChain, Position: Position{Time: e.at}, watchInterval: maxWatchInterval}
	for _, l := range c.labels {
		if l.backup.name == e.name && l.Index >= best.Index {
			best, found = l, true
		}
	}
	return best, found
}

// contiguousSegments returns the longest sequence of segments that continues the log after index without a gap.
// logChain holds the sorted segments of one log chain. They may overlap, if a new leader did not know of its
// predecessor's last segment.
func contiguousSegments(logChain []segment, index uint64) (path []segment) {
	for {
		var best segment
		for ; len(logChain) > 0 && logChain[0].after <= index; logChain = logChain[1:] {
			if logChain[0].Index > best.Index {
				best = logChain[0]
			}
		}
		if best.Index <= index {
			return path
		}
		path = append(path, best)
		index = best.Index
	}
}

// unchangedUntil returns the latest position that the labelled backup restores without any segment. The index is that
// of the backup's last entry. The time extends to when the backup was made, because the cluster applied no entry
// between the two.
func (l label) unchangedUntil() Position { return Position{l.Index, later(l.Time, l.backup.at)} }

// reach returns the latest position that can be restored from the labelled backup and the segments that follow it.
func (c *catalog) reach(l label) Position {
	p := l.unchangedUntil()
	for _, s := range contiguousSegments(c.segments[l.logChain], l.Index) {
		p = Position{s.Index, later(p.Time, s.Time)}
	}
	return p
}

// end returns the last position that a log chain is known to have reached, according to its segments and end markers.
func (c *catalog) end(logChain string) (last Position) {
	for _, segments := range [][]segment{c.segments[logChain], c.ends} {
		for _, s := range segments {
			if s.logChain == logChain && s.Index > last.Index {
				last = s.Position
			}
		}
	}
	return last
}

// retainedUntil returns the index up to which archive segments are retained together with the labelled backup. This is
// the index of the next backup in the same log chain, even if that backup has been removed, or math.MaxUint64 if there
// is no next backup.
func (c *catalog) retainedUntil(of label) (last uint64) {
	for _, l := range c.labels {
		isNext := l.logChain == of.logChain && l.backup.number == of.backup.number+1
		if isNext && l.backup.number <= c.backups[0].number && !c.hasFailed(l) {
			last = max(last, l.Index)
		}
	}
	return cmp.Or(last, math.MaxUint64)
}

// hasFailed reports whether a label was left by a failed backup attempt: the label's backup does not exist, and a
// different backup has its sequence number.
func (c *catalog) hasFailed(l label) bool {
	return c.hasNumber(l.backup.number) && !slices.Contains(c.backups, l.backup)
}

func (c *catalog) hasNumber(number int) bool {
	return slices.ContainsFunc(c.backups, func(e backupFile) bool { return e.number == number })
}

// hasHole reports whether a segment is missing from the part of the archive that is retained with the labelled backup.
func (c *catalog) hasHole(l label) bool {
	return c.reach(l).Index < min(c.retainedUntil(l), c.end(l.logChain).Index)
}

// checkNewest detects a lost backup that is more recent than the newest existing one. The parameter reached is the log
// index up to which a restore would get. checkNewest looks for labels of later backups, and returns the name of a
// backup whose writes that restore would lack. An unfinished upload looks the same as a removed backup, so the missing
// backup is an error only if it began another log chain that has archived entries.
func (c *catalog) checkNewest(newest label, reached uint64) (missing string, err error) {
	for _, l := range c.labels {
		if l.backup.number <= newest.backup.number || l.logChain == newest.logChain && l.Index <= reached {
			continue
		}
		if end := c.end(l.logChain); l.logChain != newest.logChain && end.Index != 0 {
			return "", fmt.Errorf("the archive goes on to %v, but its backup %s is not finished, or has been removed", end, l.backup.name)
		}
		missing = l.backup.name
	}
	return missing, nil
}

// allSegments returns the segments of all log chains, oldest first.
func (c *catalog) allSegments() []segment {
	all := slices.Concat(slices.Collect(maps.Values(c.segments))...)
	slices.SortFunc(all, func(a, b segment) int { return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.Index, b.Index)) })
	return all
}

// Window is a range of the log, including both ends, in which every entry is a possible restore point.
type Window struct {
	From Position `json:"from"`
	To   Position `json:"to"`
}

func (w Window) has(p Point) bool { return p.compare(w.From) >= 0 && p.compare(w.To) <= 0 }

// windows returns the restorable ranges of the log, oldest first. Backups share a window if the archive connects them.
func (c *catalog) windows() (all []Window) {
	logChain := noLogChain
	for _, e := range slices.Backward(c.backups) {
		l, _ := c.label(e)
		continues := l.logChain != noLogChain && l.logChain == logChain && l.Index <= all[len(all)-1].To.Index
		if !continues {
			all = append(all, Window{From: l.Position})
		}
		all[len(all)-1].To = c.reach(l)
		logChain = l.logChain
	}
	return all
}

// unbrokenSince returns the position of the oldest backup from which the newest log chain lacks no backup and no
// segment.
func (c *catalog) unbrokenSince() (since Position) {
	newest, _ := c.label(c.backups[0])
	for i, e := range c.backups {
		l, _ := c.label(e)
		if l.logChain != newest.logChain || e.number < newest.backup.number-i || c.hasHole(l) {
			break
		}
		since = l.Position
	}
	return since
}
