package flagvalue

import (
	"errors"
	"strings"
	"time"
)

// timeLayouts lists the formats in which holdfast prints times, so that Time accepts them all. Each also accepts
// fractional seconds.
var timeLayouts = []string{
	time.RFC3339,
	"2006-01-02 15:04:05Z07:00",
	"2006-01-02 15:04:05 UTC",
	"2006-01-02 15:04:05 -0700",
	"20060102T150405Z", // the format in the names of scheduled backups
	"20060102-150405",  // the format, in UTC, in the name of a backup downloaded from the console
}

// Time parses a timestamp, and returns it in UTC. It refuses a timestamp without a time zone, which different hosts
// would read differently. The exception is the form in the name of a backup from the console, which is always UTC.
func Time(value string) (time.Time, error) {
	words := strings.Fields(strings.ToUpper(Clean(value)))
	if len(words) == 4 && strings.ContainsAny(words[2], "+-") { // drop the zone name that Go's Time.String prints after the offset
		words = words[:3]
	}
	for _, layout := range timeLayouts {
		if at, err := time.Parse(layout, strings.Join(words, " ")); err == nil && !at.IsZero() {
			return at.UTC(), nil
		}
	}
	return time.Time{}, errors.New("want a time with its zone, such as 2030-01-02T15:04:05Z or 2030-01-02T16:04:05+01:00")
}
