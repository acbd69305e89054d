package backups

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"holdfast/cluster/status"
)

// entry is a scheduled backup. Its name says all that retention needs:
//
//	holdfast-SERIES-NUMBER-TIME-Nkeys.rdb[.age]
type entry struct {
	name   string
	series string // shared by a cluster and those that were recovered or restored from it
	number int    // orders a series, whatever the clocks say
	at     time.Time
	keys   int
}

const timeLayout = "20060102T150405Z"

var entryName = regexp.MustCompile(`^holdfast-([0-9a-f]{8})-(\d{6,18})-(\d{8}T\d{6}Z)-(\d{1,18})keys\.rdb(\.age)?$`)

func seriesOf(clusterID string) string {
	origin, _ := status.Lineage(clusterID)
	return fmt.Sprintf("%.4x", sha256.Sum256([]byte(origin)))
}

func nameOf(series string, number int, at time.Time, keys int, encrypted bool) string {
	name := fmt.Sprintf("holdfast-%s-%06d-%s-%dkeys.rdb", series, number, at.UTC().Format(timeLayout), keys)
	if encrypted {
		name += ".age"
	}
	return name
}

func parseName(name string) (e entry, ok bool) {
	m := entryName.FindStringSubmatch(name)
	if m == nil {
		return entry{}, false
	}
	e.name, e.series = name, m[1]
	e.number, _ = strconv.Atoi(m[2]) // the pattern bounds both numbers
	e.keys, _ = strconv.Atoi(m[4])
	at, err := time.Parse(timeLayout, m[3])
	e.at = at
	return e, err == nil
}

// entriesOf returns the backups among some names, the newest first. Other files are never touched.
func entriesOf(names []string) (entries []entry) {
	for _, name := range names {
		if e, ok := parseName(name); ok {
			entries = append(entries, e)
		}
	}
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Or(cmp.Compare(b.number, a.number), cmp.Compare(b.name, a.name)) })
	return entries
}

// foreign returns the newest backup that is not of a series.
func foreign(entries []entry, series string) (entry, bool) {
	i := slices.IndexFunc(entries, func(e entry) bool { return e.series != series })
	if i < 0 {
		return entry{}, false
	}
	return entries[i], true
}

// surplus returns what retention removes. Backups without keys are counted apart, so they never displace one with keys.
func surplus(entries []entry, keep int) (old []entry) {
	seen := map[bool]int{}
	for _, e := range entries {
		if seen[e.keys == 0]++; seen[e.keys == 0] > keep {
			old = append(old, e)
		}
	}
	return old
}
