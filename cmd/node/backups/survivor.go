package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"holdfast/fsm"
)

// Survivor is the data of a stopped node from which a cluster is to be recovered.
type Survivor interface {
	Settings

	// End returns the index and the time of the last entry in the node's log.
	End() (index uint64, at time.Time)

	// Checksum returns the CRC-32 of a log entry, or false if the node's snapshot has replaced the entry.
	Checksum(index uint64) (uint32, bool)
}

// Comparison is the result of Compare.
type Comparison struct {
	Backup  string   // the name of the newest backup
	End     Position // how far a restore reaches
	IsNewer bool     // the backups have writes that the survivor lacks
}

// Compare finds out whether the backups at a location have writes that a survivor of the cluster with this id lacks. It
// fails if it cannot tell.
func Compare(ctx context.Context, location string, access Access, clusterID string, node Survivor) (Comparison, error) {
	d, err := openDestination(location, access)
	if err != nil {
		return Comparison{}, err
	}
	c, err := d.catalog(ctx)
	if err != nil {
		return Comparison{}, err
	}
	series := seriesOfCluster(node, clusterID)
	c.backups = slices.DeleteFunc(c.backups, func(e backupFile) bool { return e.series != series })
	if len(c.backups) == 0 {
		return Comparison{}, errors.New("it has no backup of this cluster")
	}
	newest, _ := c.label(c.backups[0])
	found := Comparison{Backup: newest.backup.name, End: c.reach(newest)}
	record := RecordOf(node)
	if record.Cluster != "" && record.Cluster != clusterID {
		record = Record{} // a recovered cluster has inherited it
	}
	index, at := node.End()
	switch last, hasBackedUp := parseName(cmp.Or(record.Pending, record.Name, record.Follows)); {
	case newest.backup.name == record.Name, newest.backup.name == record.Pending:
		found.IsNewer = found.End.Index > index || differs(c.segments[newest.logChain], node)
	case hasBackedUp:
		found.IsNewer = newest.backup.number > last.number
	default:
		found.IsNewer = found.End.Time.After(at)
	}
	if !found.IsNewer && c.hasHole(newest) {
		return found, fmt.Errorf("the segment after %v is missing", found.End)
	}
	return found, nil
}

// differs reports whether a survivor has other entries than the archive, as a leader has that was cut off from the majority.
func differs(segments []segment, node Survivor) bool {
	return slices.ContainsFunc(segments, func(s segment) bool {
		checksum, isInLog := node.Checksum(s.Index)
		return isInLog && checksum != s.checksum
	})
}

// seriesOfCluster returns the series of a cluster's backups, given its settings and its id.
func seriesOfCluster(node Settings, clusterID string) string {
	origin, _ := node.Setting(fsm.RestoredFromSetting)
	return seriesOf(cmp.Or(origin, clusterID))
}

// SeriesOf returns an id that all states share which descend from one cluster, through any restores and recoveries.
func SeriesOf(m *fsm.Machine) string { return seriesOfCluster(m, m.Formed()) }
