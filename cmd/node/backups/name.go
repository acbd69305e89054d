package backups

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/cluster/status"
	"holdfast/cmd/node/backups/store"
)

// The files of a destination. Their names say all that retention and the choice of a restore need, so both work from listings
// and without a key. Other files are never touched.
//
//	holdfast-SERIES-NUMBER-TIME-Nkeys.rdb[.age]         a backup
//	labels/BACKUP.CHAIN-INDEX-CLOCK-Ns[-first]          its label
//	log/CHAIN-INDEX-afterINDEX-CLOCK-MARK[-flush].zst[.age]  a segment of the archive
//	labels/SEGMENT.end                                  says that the archive has reached this segment
//	claim-TIME-RANDOM[.refused]                         a claim of the series, and the answer of its writer
const (
	labelFolder = "labels/"
	logFolder   = "log/"

	encryptedSuffix = ".age"
	endSuffix       = ".end"
	refusedSuffix   = ".refused"
)

// entry is a scheduled backup.
type entry struct {
	name   string
	series string // shared by a cluster and those that were recovered or restored from it
	number int    // orders a series, whatever the clocks say
	at     time.Time
	keys   int
}

func (e entry) encrypted() bool { return strings.HasSuffix(e.name, encryptedSuffix) }

const (
	timeLayout  = "20060102T150405Z"
	clockLayout = "20060102T150405.000Z"
)

var entryName = regexp.MustCompile(`^holdfast-([0-9a-f]{8})-(\d{6,18})-(\d{8}T\d{6}Z)-(\d{1,18})keys\.rdb(\.age)?$`)

func seriesOf(clusterID string) string {
	origin, _ := status.Lineage(clusterID)
	return fmt.Sprintf("%.4x", sha256.Sum256([]byte(origin)))
}

func nameOf(series string, number int, at time.Time, keys int, encrypted bool) string {
	name := fmt.Sprintf("holdfast-%s-%06d-%s-%dkeys.rdb", series, number, at.UTC().Format(timeLayout), keys)
	if encrypted {
		name += encryptedSuffix
	}
	return name
}

func parseName(name string) (e entry, ok bool) {
	m := entryName.FindStringSubmatch(name)
	if m == nil {
		return entry{}, false
	}
	at, err := time.Parse(timeLayout, m[3])
	e = entry{name: name, series: m[1], at: at}
	e.number, _ = strconv.Atoi(m[2]) // the pattern bounds both numbers
	e.keys, _ = strconv.Atoi(m[4])
	return e, err == nil
}

// entriesOf returns the backups among some names, the newest first.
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

// label places a backup in the log. It is written before the backup, and outlives it as long as the preceding backup needs it.
type label struct {
	backup   entry
	chain    string // of the segments that can be replayed on the backup; noChain without an archive
	Position        // of the snapshot

	watch time.Duration // the interval at which the writer looks for claims
	first bool          // the preceding backup is another cluster's, and has writes that this one lacks
}

const noChain = "none"

var labelName = regexp.MustCompile(`^labels/(.*)\.([0-9a-f]{16}|none)-(\d{1,19})-([\dT.]{19}Z)-(\d{1,2})s(-first)?$`)

func (l label) name() string {
	return fmt.Sprintf("%s%s.%s-%d-%s-%.0fs%s", labelFolder, l.backup.name, l.chain, l.Index, l.Time.UTC().Format(clockLayout),
		l.watch.Seconds(), suffixIf(l.first, "-first"))
}

func suffixIf(wanted bool, suffix string) string {
	if wanted {
		return suffix
	}
	return ""
}

func parseLabel(name string) (l label, ok bool) {
	m := labelName.FindStringSubmatch(name)
	if m == nil {
		return label{}, false
	}
	l.backup, ok = parseName(m[1])
	l.chain = m[2]
	l.first = m[6] != ""
	l.Index, _ = strconv.ParseUint(m[3], 10, 64) // a wrong field makes a different name
	l.Time, _ = time.Parse(clockLayout, m[4])
	l.watch, _ = time.ParseDuration(m[5] + "s")
	return l, ok && l.name() == name
}

// segment is a file with the entries after one index, up to and including another.
type segment struct {
	chain     string // an unbroken run of the archive, of one cluster
	after     uint64
	Position         // of the last entry; Time is the latest of all
	mark      uint32 // of the last entry: see markOf
	flushes   bool
	encrypted bool
}

var segmentName = regexp.MustCompile(`^log/([0-9a-f]{16})-(\d{12,19})-after(\d{1,19})-([\dT.]{19}Z)-([0-9a-f]{8})(-flush)?\.zst(\.age)?$`)

// segmentsFrom returns a name that sorts before the segments that reach an index, and after the chain's others.
func segmentsFrom(chain string, index uint64) string {
	return fmt.Sprintf("%s%s-%012d", logFolder, chain, index)
}

func (s segment) name() string {
	return fmt.Sprintf("%s-after%d-%s-%08x%s.zst%s", segmentsFrom(s.chain, s.Index), s.after, s.Time.UTC().Format(clockLayout), s.mark,
		suffixIf(s.flushes, "-flush"), suffixIf(s.encrypted, encryptedSuffix))
}

func parseSegment(name string) (s segment, ok bool) {
	m := segmentName.FindStringSubmatch(name)
	if m == nil {
		return segment{}, false
	}
	s = segment{chain: m[1], flushes: m[6] != "", encrypted: m[7] != ""}
	s.Index, _ = strconv.ParseUint(m[2], 10, 64) // a wrong field makes a different name
	s.after, _ = strconv.ParseUint(m[3], 10, 64)
	s.Time, _ = time.Parse(clockLayout, m[4])
	mark, _ := strconv.ParseUint(m[5], 16, 32)
	s.mark = uint32(mark)
	return s, s.after < s.Index && s.name() == name
}

// endName returns the name of the file without which the loss of a chain's last segments would go unnoticed.
func (s segment) endName() string {
	return labelFolder + strings.TrimPrefix(s.name(), logFolder) + endSuffix
}

func parseEnd(name string) (segment, bool) {
	s, ok := parseSegment(logFolder + strings.TrimSuffix(strings.TrimPrefix(name, labelFolder), endSuffix))
	return s, ok && s.endName() == name
}

var claimName = regexp.MustCompile(`^claim-(\d{8}T\d{6}Z)-[0-9a-f]{16}(\.refused)?$`)

// claimTime returns the zero time for a name that is neither a claim nor its answer.
func claimTime(name string) (at time.Time) {
	if m := claimName.FindStringSubmatch(name); m != nil {
		at, _ = time.Parse(timeLayout, m[1])
	}
	return at
}

func newClaim() string { return "claim-" + time.Now().UTC().Format(timeLayout) + "-" + randomID() }

func randomID() string { return fmt.Sprintf("%016x", rand.Uint64()) }

// unfinished matches what a killed node leaves in a directory. Release 0.1.0 adds no number.
var unfinished = regexp.MustCompile(`^(.*?)(\.\d+)?` + regexp.QuoteMeta(store.PartialSuffix) + `$`)
