// Package infotext reads the name:value lines of INFO, CLUSTER INFO and the route /status.
package infotext

import (
	"iter"
	"maps"
	"strings"
)

// Fields returns all values by name.
func Fields(text string) map[string]string { return maps.Collect(all(text)) }

// Field returns one value, or "" if it is missing.
func Field(text, name string) string {
	for found, value := range all(text) {
		if found == name {
			return value
		}
	}
	return ""
}

// all skips the lines without a colon, such as headings.
func all(text string) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for line := range strings.Lines(text) {
			name, value, ok := strings.Cut(strings.TrimSpace(line), ":")
			if ok && !yield(name, value) {
				return
			}
		}
	}
}
