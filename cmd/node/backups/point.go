package backups

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"holdfast/cmd/node/internal/typed"
	"holdfast/fsm"
)

// Position is a place in the log: an entry's index, and the cluster's clock there.
type Position struct {
	Index uint64    `json:"index"` // 0 if it is unknown, as for a backup without a label
	Time  time.Time `json:"time"`
}

func timeOf(at fsm.Millis) time.Time { return time.UnixMilli(int64(at)).UTC() }

func (p Position) String() string {
	if p.Index == 0 {
		return FormatTime(p.Time)
	}
	return fmt.Sprintf("%s (index %d)", FormatTime(p.Time), p.Index)
}

// FormatTime writes a time so that ParsePoint reads the same.
func FormatTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// Point is where a restore stops: after the entry at an index, or after those up to a time. The zero Point is the end.
type Point struct {
	index uint64
	time  time.Time
}

// printedPosition matches Position.String. Its index counts, because several entries can have one time.
var printedPosition = regexp.MustCompile(`^\S+ \(index (\d+)\)$`)

// ParsePoint reads a time or a Position as the program prints them, an index, or "" for the end.
func ParsePoint(text string) (Point, error) {
	if text == "" {
		return Point{}, nil
	}
	text = printedPosition.ReplaceAllString(text, "$1")
	if index, err := strconv.ParseUint(text, 10, 64); err == nil && index > 0 {
		return Point{index: index}, nil
	}
	at, err := typed.Time(text)
	if err != nil {
		return Point{}, fmt.Errorf("%w, or an index that holdfast backups list shows", err)
	}
	return Point{time: at.Truncate(time.Millisecond)}, nil
}

// IsEnd reports whether a restore goes as far as it can.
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

// compare returns a negative number if the point precedes a position, and a positive one if it follows. The end follows all.
func (p Point) compare(to Position) int {
	switch {
	case p.IsEnd():
		return 1
	case p.index != 0:
		return cmp.Compare(p.index, to.Index)
	}
	return p.time.Compare(to.Time)
}
