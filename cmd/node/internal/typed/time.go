package typed

import (
	"errors"
	"strings"
	"time"
)

// timeLayouts are the forms in which the program prints a time. Each also takes a fraction of a second.
var timeLayouts = []string{
	time.RFC3339,
	"2006-01-02 15:04:05Z07:00",
	"2006-01-02 15:04:05 UTC",
	"2006-01-02 15:04:05 -0700",
	"20060102T150405Z", // in the names of scheduled backups
	"20060102-150405",  // in the name of the console's download, in UTC
}

// Time parses a moment, and returns it in UTC. It refuses one without a zone, which differs between the hosts that read it.
func Time(value string) (time.Time, error) {
	words := strings.Fields(strings.ToUpper(Clean(value)))
	if len(words) == 4 && strings.ContainsAny(words[2], "+-") { // Go names the zone behind its offset
		words = words[:3]
	}
	for _, layout := range timeLayouts {
		if at, err := time.Parse(layout, strings.Join(words, " ")); err == nil && !at.IsZero() {
			return at.UTC(), nil
		}
	}
	return time.Time{}, errors.New("want a time with its zone, such as 2030-01-02T15:04:05Z or 2030-01-02T16:04:05+01:00")
}
