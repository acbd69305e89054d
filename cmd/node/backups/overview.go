package backups

import (
	"context"
	"fmt"
	"slices"
	"time"

	"holdfast/fsm"
)

// Overview is what a destination holds. Its lists are the oldest first.
type Overview struct {
	Backups []Backup `json:"backups"`
	Windows []Window `json:"windows"`
	Flushes []Flush  `json:"flushes"`
	Faults  []string `json:"faults"` // pieces that are missing or cannot be read
	Notes   []string `json:"notes"`
}

// Backup is a scheduled backup.
type Backup struct {
	Name  string    `json:"name"`
	Time  time.Time `json:"time"`
	Keys  int       `json:"keys"`
	Index uint64    `json:"index"`          // 0 if it has no label
	Kept  string    `json:"kept,omitempty"` // why retention leaves it
}

// Flush is an entry that has emptied databases.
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

// maxFlushSegments is how many segments List reads, for an application that flushes a cache all day.
const maxFlushSegments = 1000

// List describes a destination. It reads only the segments with flushes, and none unless flushes is true.
func List(ctx context.Context, location string, access Access, flushes bool) (*Overview, error) {
	d, err := openDestination(location, access)
	if err != nil {
		return nil, err
	}
	c, err := d.catalog(ctx)
	if err != nil {
		return nil, err
	}
	// An empty list is not nil, so that JSON has [] for it.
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

// awaitsArchive reports whether the newest backup has joined a chain whose entries up to it are still to be archived.
func (c *catalog) awaitsArchive(newest label) bool {
	if newest.chain == noChain || len(c.backups) < 2 {
		return false
	}
	before, _ := c.label(c.backups[1])
	return before.chain == newest.chain && c.end(newest.chain).Index < newest.Index
}

func (o *Overview) readFlushes(ctx context.Context, d destination, c *catalog) error {
	segments := slices.DeleteFunc(c.allSegments(), func(s segment) bool { return !s.flushes })
	if skipped := len(segments) - maxFlushSegments; skipped > 0 {
		segments = segments[skipped:]
		o.Notes = append(o.Notes, fmt.Sprintf("flushes before %v are not listed", segments[0].Position))
	}
	seen := map[Position]bool{} // segments may overlap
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
