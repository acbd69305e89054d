package harness

import (
	"os"
	"strconv"
	"strings"
	"testing"

	"holdfast/test/kit/need"
)

// Setting returns the value of an environment variable, or a default if it is not set.
func Setting[T any](t *testing.T, name string, value T, parse func(string) (T, error)) T {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return value
	}
	value, err := parse(text)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return value
}

// Seed returns HOLDFAST_SEED, or need.Seed if it is not set.
func Seed(t *testing.T) uint64 {
	t.Helper()
	return Setting(t, "HOLDFAST_SEED", need.Seed(t), func(text string) (uint64, error) { return strconv.ParseUint(text, 10, 64) })
}

// ParseList parses a list with commas.
func ParseList(text string) ([]string, error) { return strings.Split(text, ","), nil }
