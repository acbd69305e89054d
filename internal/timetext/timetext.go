// Package timetext formats durations and times for people to read.
package timetext

import (
	"fmt"
	"time"
)

// Duration formats d in at most two adjacent units, such as "45 s" or "1 h 30 min". It truncates smaller units.
func Duration(d time.Duration) string {
	switch {
	case d >= time.Hour:
		return twoUnits(int64(d/time.Minute), "h", "min")
	case d >= time.Minute:
		return twoUnits(int64(d/time.Second), "min", "s")
	case d >= time.Second:
		return fmt.Sprintf("%d s", d/time.Second)
	}
	return fmt.Sprintf("%d ms", d.Milliseconds())
}

// Minute formats a time in UTC, such as "2027-01-31 14:05 UTC". It truncates the seconds.
func Minute(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 MST") }

// twoUnits formats count, a number of small units, as large and small units, where 60 small units make a large one.
func twoUnits(count int64, large, small string) string {
	if count%60 == 0 {
		return fmt.Sprintf("%d %s", count/60, large)
	}
	return fmt.Sprintf("%d %s %d %s", count/60, large, count%60, small)
}
