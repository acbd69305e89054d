package backups

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/fsm"
)

// Position is a place in the Raft log: an entry's index, and the cluster's clock at that entry.
type Position struct {
	Index uint64    `json:"index"` // log index; 0 if unknown, as for a backup without a label file
	Time  time.Time `json:"time"`
}

func timeOf(at fsm.Millis) time.Time { return time.UnixMilli(int64(at)).UTC() }

func (p Position) String() string {
	if p.Index == 0 {
		return FormatTime(p.Time)
	}
	return fmt.Sprintf("%s (index %d)", FormatTime(p.Time), p.Index)
}

// FormatTime formats a time in UTC with milliseconds, in a form that ParsePoint accepts.
func FormatTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// Point is where a restore stops: after the entry with a given index, or after all entries up to a given time. The zero
// Point means the end of the archive.
type Point struct {
	index uint64
	time  time.Time
}

// printedPosition matches the output of Position.String and captures the index. The index is used instead of the time,
// because several entries can have the same time.
var printedPosition = regexp.MustCompile(`^\S+ \(index (\d+)\)$`)

// ParsePoint parses a restore point: a log index, a time or a Position as holdfast prints them, or "" for the end of
// the archive.
func ParsePoint(text string) (Point, error) {
	if text == "" {
		return Point{}, nil
	}
	text = printedPosition.ReplaceAllString(text, "$1")
	if index, err := strconv.ParseUint(text, 10, 64); err == nil && index > 0 {
		return Point{index: index}, nil
	}
	at, err := flagvalue.Time(text)
	if err != nil {
		return Point{}, fmt.Errorf("%w, or an index that holdfast backups list shows", err)
	}
	return Point{time: at.Truncate(time.Millisecond)}, nil
}

// IsEnd reports whether the point is the end of the archive, so that a restore replays every available entry.
func (p Point) IsEnd() bool { return p.index == 0 && p.time.IsZero() }

func (p Point) String() string {
	switch {
	case p.IsEnd():
		return ""
	case p.index != 0:
		return strconv.FormatUint(p.index, 10)
	}
	return FormatTime(p.time)
}

// compare returns a negative number if the point precedes the given position, a positive number if it follows that
// position, and otherwise 0. The end of the archive follows every position.
func (p Point) compare(to Position) int {
	switch {
	case p.IsEnd():
		return 1
	case p.index != 0:
		return cmp.Compare(p.index, to.Index)
	}
	return p.time.Compare(to.Time)
}
