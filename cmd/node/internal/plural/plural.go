// Package plural gives a counted noun its English form.
package plural

import (
	"fmt"
	"strings"
)

// Of returns a count with its noun, such as "1 key" or "2 keys".
func Of[N int | int64 | uint64](count N, singular string) string {
	return fmt.Sprintf("%d %s", count, Noun(count, singular))
}

// Noun returns the form of a regular noun that follows a count.
func Noun[N int | int64 | uint64](count N, singular string) string {
	switch {
	case count == 1:
		return singular
	case strings.HasSuffix(singular, "ry"):
		return strings.TrimSuffix(singular, "y") + "ies"
	case strings.HasSuffix(singular, "sh"):
		return singular + "es"
	}
	return singular + "s"
}
