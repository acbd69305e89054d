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

// Folders and suffixes of the files in a destination. File names carry everything that retention and the choice of a
// backup to restore need, so both work from listings alone and without a decryption key. Files with other names are
// never touched.
//
//	holdfast-SERIES-NUMBER-TIME-Nkeys.rdb[.age]                     a backup
//	labels/BACKUP.LOGCHAIN-INDEX-CLOCK-Ns[-first]                   the backup's label, which places it in the log
//	log/LOGCHAIN-INDEX-afterINDEX-CLOCK-CHECKSUM[-flush].zst[.age]  a segment of the log archive
//	labels/SEGMENT.end                                              an end marker: the archive has reached this segment
//	claim-TIME-RANDOM[.refused]                                     a request to take over the destination, and its refusal
//	restore-HASH                                                    the restore settings of the last backup's writer
const (
	labelFolder = "labels/"
	logFolder   = "log/"

	encryptedSuffix = ".age"
	endSuffix       = ".end"
	refusedSuffix   = ".refused"
)

// backupFile describes a scheduled backup, as parsed from its file name.
type backupFile struct {
	name   string
	series string // id shared by the backups of a cluster and of all clusters recovered or restored from it
	number int    // sequence number; it orders the backups of a series regardless of clocks
	at     time.Time
	keys   int
}

func (e backupFile) encrypted() bool { return hasEncryptedName(e.name) }

const (
	timeLayout  = "20060102T150405Z"
	clockLayout = "20060102T150405.000Z"
)

var backupFileName = regexp.MustCompile(`^holdfast-([0-9a-f]{8})-(\d{6,18})-(\d{8}T\d{6}Z)-(\d{1,18})keys\.rdb(\.age)?$`)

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

func parseName(name string) (e backupFile, ok bool) {
	m := backupFileName.FindStringSubmatch(name)
	if m == nil {
		return backupFile{}, false
	}
	at, err := time.Parse(timeLayout, m[3])
	e = backupFile{name: name, series: m[1], at: at}
	e.number, _ = strconv.Atoi(m[2]) // cannot fail: the pattern limits both numbers to 18 digits
	e.keys, _ = strconv.Atoi(m[4])
	return e, err == nil
}

// backupFilesOf returns the scheduled backups among the given file names, newest first.
func backupFilesOf(names []string) (backups []backupFile) {
	for _, name := range names {
		if e, ok := parseName(name); ok {
			backups = append(backups, e)
		}
	}
	slices.SortFunc(backups, func(a, b backupFile) int { return cmp.Or(cmp.Compare(b.number, a.number), cmp.Compare(b.name, a.name)) })
	return backups
}

// foreign returns the newest backup that does not belong to the given series, and so was written by an unrelated
// cluster.
func foreign(backups []backupFile, series string) (backupFile, bool) {
	i := slices.IndexFunc(backups, func(e backupFile) bool { return e.series != series })
	if i < 0 {
		return backupFile{}, false
	}
	return backups[i], true
}

// label describes a marker file whose name records a backup's position in the log. A label is written before its
// backup. It may outlive its backup: while the preceding backup exists, the label is kept to show where the segments
// retained with that preceding backup end.
type label struct {
	backup   backupFile
	logChain string // id of the log chain whose segments can be replayed on the backup; noLogChain without an archive
	Position        // log position of the backup's snapshot

	watchInterval time.Duration // how often the cluster that wrote the backup checks for takeover claims
	// The backup is the first after a takeover, and may lack writes that the previous owner's last backup and archive
	// contain.
	first bool
}

// noLogChain replaces the log chain id in the label of a backup that was made without a log archive.
const noLogChain = "none"

var labelName = regexp.MustCompile(`^labels/(.*)\.([0-9a-f]{16}|none)-(\d{1,19})-([\dT.]{19}Z)-(\d{1,2})s(-first)?$`)

func (l label) name() string {
	return fmt.Sprintf("%s%s.%s-%d-%s-%.0fs%s", labelFolder, l.backup.name, l.logChain, l.Index, l.Time.UTC().Format(clockLayout),
		l.watchInterval.Seconds(), suffixIf(l.first, "-first"))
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
	l.logChain = m[2]
	l.first = m[6] != ""
	l.Index, _ = strconv.ParseUint(m[3], 10, 64) // a parse error is caught below, by comparing the rebuilt name
	l.Time, _ = time.Parse(clockLayout, m[4])
	l.watchInterval, _ = time.ParseDuration(m[5] + "s")
	return l, ok && l.name() == name
}

// segment describes one file of the log archive. The file holds the log entries with indexes in (after, Index].
type segment struct {
	logChain  string // id of the log chain: an unbroken run of segments that one cluster wrote
	after     uint64
	Position         // index of the last entry, and the latest timestamp of any entry in the segment
	checksum  uint32 // entryChecksum of the last entry
	flushes   bool
	encrypted bool
}

var segmentName = regexp.MustCompile(`^log/([0-9a-f]{16})-(\d{12,19})-after(\d{1,19})-([\dT.]{19}Z)-([0-9a-f]{8})(-flush)?\.zst(\.age)?$`)

// segmentsFrom returns the file name prefix of a log chain's segment that ends at index. A listing that starts after
// this prefix skips the log chain's segments that end earlier.
func segmentsFrom(logChain string, index uint64) string {
	return fmt.Sprintf("%s%s-%012d", logFolder, logChain, index)
}

func (s segment) name() string {
	return fmt.Sprintf("%s-after%d-%s-%08x%s.zst%s", segmentsFrom(s.logChain, s.Index), s.after, s.Time.UTC().Format(clockLayout), s.checksum,
		suffixIf(s.flushes, "-flush"), suffixIf(s.encrypted, encryptedSuffix))
}

func parseSegment(name string) (s segment, ok bool) {
	m := segmentName.FindStringSubmatch(name)
	if m == nil {
		return segment{}, false
	}
	s = segment{logChain: m[1], flushes: m[6] != "", encrypted: m[7] != ""}
	s.Index, _ = strconv.ParseUint(m[2], 10, 64) // a parse error is caught below, by comparing the rebuilt name
	s.after, _ = strconv.ParseUint(m[3], 10, 64)
	s.Time, _ = time.Parse(clockLayout, m[4])
	checksum, _ := strconv.ParseUint(m[5], 16, 32)
	s.checksum = uint32(checksum)
	return s, s.after < s.Index && s.name() == name
}

// endName returns the name of the segment's end marker, a file which shows that the log chain has reached this segment.
// Without it, the loss of a log chain's last segments would go unnoticed.
func (s segment) endName() string {
	return labelFolder + strings.TrimPrefix(s.name(), logFolder) + endSuffix
}

func parseEnd(name string) (segment, bool) {
	s, ok := parseSegment(logFolder + strings.TrimSuffix(strings.TrimPrefix(name, labelFolder), endSuffix))
	return s, ok && s.endName() == name
}

var claimName = regexp.MustCompile(`^claim-(\d{8}T\d{6}Z)-[0-9a-f]{16}(\.refused)?$`)

// claimTime returns the time in the name of a takeover claim or of its refusal, and the zero time for any other name.
func claimTime(name string) (at time.Time) {
	if m := claimName.FindStringSubmatch(name); m != nil {
		at, _ = time.Parse(timeLayout, m[1])
	}
	return at
}

func newClaim() string { return "claim-" + time.Now().UTC().Format(timeLayout) + "-" + randomID() }

func randomID() string { return fmt.Sprintf("%016x", rand.Uint64()) }

// unfinished matches the temporary file that a node leaves in a directory if it is killed during a write. The first
// group is the intended file name. Release 0.1.0 omits the random number before the suffix.
var unfinished = regexp.MustCompile(`^(.*?)(\.\d+)?` + regexp.QuoteMeta(store.PartialSuffix) + `$`)
