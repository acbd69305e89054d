package backups

import (
	"context"
	"fmt"
	"slices"
	"time"

	"holdfast/fsm"
)

// Overview describes the contents of a backup destination. Backups, Windows and Flushes are sorted oldest first.
type Overview struct {
	Backups []Backup `json:"backups"`
	Windows []Window `json:"windows"`
	Flushes []Flush  `json:"flushes"`
	Faults  []string `json:"faults"` // messages about missing, unreadable or foreign files
	Notes   []string `json:"notes"`
}

// Backup describes one scheduled backup in an Overview.
type Backup struct {
	Name  string    `json:"name"`
	Time  time.Time `json:"time"`
	Keys  int       `json:"keys"`
	Index uint64    `json:"index"`          // log index of the snapshot; 0 if the backup has no label file
	Kept  string    `json:"kept,omitempty"` // why the backup is exempt from retention; "" if it is not
}

// Flush describes a log entry that emptied one or more databases.
type Flush struct {
	Position
	Keys      int   `json:"keys"`
	Databases []int `json:"databases"`
}

func flushOf(at Position, flushes []fsm.Flush) Flush {
	all := Flush{Position: at}
	for _, f := range flushes {
		all.Keys += f.Keys
		all.Databases = append(all.Databases, f.DB)
	}
	return all
}

// maxFlushSegments limits how many archive segments List downloads to describe FLUSHDB and FLUSHALL commands, because
// an application may flush a cache very often.
const maxFlushSegments = 1000

// List returns an overview of the backups and the log archive at a location. If flushes is true, it downloads the
// segments that contain flushes in order to describe them; otherwise it only lists file names.
func List(ctx context.Context, location string, access Access, flushes bool) (*Overview, error) {
	d, err := openDestination(location, access)
	if err != nil {
		return nil, err
	}
	c, err := d.catalog(ctx)
	if err != nil {
		return nil, err
	}
	// The lists start empty instead of nil, so that JSON encodes them as [] and not as null.
	o := &Overview{Backups: []Backup{}, Windows: []Window{}, Flushes: []Flush{}, Faults: []string{}, Notes: []string{}}
	o.Windows = append(o.Windows, c.windows()...)
	for i, e := range slices.Backward(c.backups) {
		l, _ := c.label(e)
		o.Backups = append(o.Backups, Backup{e.name, e.at, e.keys, l.Index, c.protection(i)})
		if c.hasHole(l) {
			o.Faults = append(o.Faults, fmt.Sprintf("the segment after %v is missing", c.reach(l)))
		}
		if i == 0 {
			o.noteNewest(c, l)
		}
	}
	if flushes {
		err = o.readFlushes(ctx, d, c)
	}
	return o, err
}

func (o *Overview) noteNewest(c *catalog, newest label) {
	if other, found := foreign(c.backups, newest.backup.series); found {
		o.Faults = append(o.Faults, fmt.Sprintf("there are backups of several clusters, such as %s and %s", newest.backup.name, other.name))
	}
	if _, err := c.checkNewest(newest, c.reach(newest).Index); err != nil {
		o.Faults = append(o.Faults, err.Error())
	}
	if c.awaitsArchive(newest) {
		o.Notes = append(o.Notes, "the archive has not reached the newest backup yet, so there is a gap between the last two windows. "+
			"If the cluster is idle, no write lies between them, and its next write joins them")
	}
}

// awaitsArchive reports whether the newest backup is in the same log chain as its predecessor, but the entries between
// the two have not all been archived yet.
func (c *catalog) awaitsArchive(newest label) bool {
	if newest.logChain == noLogChain || len(c.backups) < 2 {
		return false
	}
	before, _ := c.label(c.backups[1])
	return before.logChain == newest.logChain && c.end(newest.logChain).Index < newest.Index
}

func (o *Overview) readFlushes(ctx context.Context, d destination, c *catalog) error {
	segments := slices.DeleteFunc(c.allSegments(), func(s segment) bool { return !s.flushes })
	if skipped := len(segments) - maxFlushSegments; skipped > 0 {
		segments = segments[skipped:]
		o.Notes = append(o.Notes, fmt.Sprintf("flushes before %v are not listed", segments[0].Position))
	}
	seen := map[Position]bool{} // segments may overlap, so the same flush can appear twice
	for f := range d.readAhead(ctx, segments) {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if f.err != nil {
			o.Faults = append(o.Faults, fmt.Sprintf("a flush between index %d and %v cannot be shown: %v", f.after, f.Position, f.err))
		}
		for _, entry := range f.entries {
			if len(entry.flushes) > 0 && !seen[entry.position()] {
				seen[entry.position()] = true
				o.Flushes = append(o.Flushes, flushOf(entry.position(), entry.flushes))
			}
		}
	}
	return nil
}
