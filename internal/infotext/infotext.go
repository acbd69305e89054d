// Package infotext parses the name:value lines in the replies to INFO and CLUSTER INFO, and in the HTTP route /status.
package infotext

import (
	"iter"
	"maps"
	"strings"
)

// Fields returns the values of all name:value lines in text, by name.
func Fields(text string) map[string]string { return maps.Collect(all(text)) }

// Field returns the value of the name:value line with this name in text, or "" if there is none.
func Field(text, name string) string {
	for found, value := range all(text) {
		if found == name {
			return value
		}
	}
	return ""
}

// all iterates over the name:value lines in text. It skips lines without a colon, such as headings.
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
