package backups

import (
	"context"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// A new cluster beside backups has most likely lost its disks. It must not serve an empty state, nor an old one that
// restore settings name which were never removed. So each leader notes in the destination which restore settings its
// node has. If a new cluster has the same, they are left over, and nobody has asked for that restore this time.

// Obstacle says why a new cluster must not begin with its present settings. It is an error.
type Obstacle struct {
	Unreadable error     // why the destination cannot be listed; if this is set, the next two fields are not
	Newest     time.Time // when the newest backup there was made
	LeftOver   bool      // the cluster that wrote it already had this node's restore settings
	to         string
}

func (o *Obstacle) Error() string {
	switch {
	case o.Unreadable != nil:
		return o.to + " cannot be read, and may have backups" // the cause may quote credentials, and this text is public
	case o.LeftOver:
		return fmt.Sprintf("the restore settings are left over from before the backup of %s in %s, and would discard it", FormatTime(o.Newest), o.to)
	}
	return fmt.Sprintf("%s has backups, the newest of %s", o.to, FormatTime(o.Newest))
}

// firstListTimeout bounds the listing in CheckFirstStart, so that a node soon says why it waits.
const firstListTimeout = 15 * time.Second

// CheckFirstStart returns what keeps a new cluster from beginning as Config.Restore says, or nil. It may be called
// before Start.
func (s *Schedule) CheckFirstStart(ctx context.Context) *Obstacle {
	ctx, cancel := context.WithTimeout(ctx, firstListTimeout)
	defer cancel()
	names, err := s.destination.list(ctx, "", "")
	if err != nil {
		return &Obstacle{Unreadable: err, to: s.To}
	}
	backups := backupFilesOf(names)
	isLeftOver := slices.ContainsFunc(s.restoreMarkers(), func(marker string) bool { return slices.Contains(names, marker) })
	if len(backups) == 0 || s.Restore != nil && !isLeftOver {
		return nil
	}
	return &Obstacle{Newest: backups[0].at, LeftOver: isLeftOver, to: s.To}
}

var restoreMarkerName = regexp.MustCompile(`^restore-[0-9a-f]{16}$`)

// restoreMarkers returns the names of the marker files that stand for Config.Restore. Each setting that discards data has
// its own, because an operator may change one setting and forget another.
func (c Config) restoreMarkers() (names []string) {
	add := func(settings any) {
		names = append(names, fmt.Sprintf("restore-%.8x", sha256.Sum256([]byte(encodeJSON(settings)))))
	}
	if c.Restore != nil {
		add(c.Restore)
	}
	if until := c.Restore["restore-until"]; until != "" {
		add("restore-until " + until)
	}
	if c.Restore["restore-sessions"] == "no" {
		add("restore-sessions no")
	}
	return names
}

// noteRestoreSettings leaves the markers of this node's restore settings in the destination, and no others. names is the
// destination's listing.
func (t *term) noteRestoreSettings(ctx context.Context, names []string) error {
	own := t.restoreMarkers()
	for _, name := range names {
		if restoreMarkerName.MatchString(name) && !slices.Contains(own, name) {
			t.destination.remove(ctx, name) // a marker that stays can only make a new cluster wait
		}
	}
	for _, name := range own {
		if slices.Contains(names, name) {
			continue
		}
		if err := t.destination.putMarker(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// Successor returns a destination for a cluster that gives up the backups in another one, of which the newest was made at
// the given time. Unlike a flag that allows the loss, it does no harm if it is left in place.
func Successor(to string, newest time.Time) string {
	return strings.TrimSuffix(to, "/") + "/after-" + newest.UTC().Format("20060102T150405Z")
}

var successorName = regexp.MustCompile(`/after-\d{8}T\d{6}Z/?$`)

// Predecessor reverses Successor. It returns "" for any other destination.
func Predecessor(to string) string {
	if !successorName.MatchString(to) {
		return ""
	}
	return successorName.ReplaceAllString(to, "")
}
