package need

import (
	"hash/crc32"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
)

// InGate reports whether `make test` runs the test, rather than `make test-long` or a plain `go test`.
func InGate() bool { return !IsLong && os.Getenv("REQUIRE_TEST_DEPS") != "" }

// Seed returns the seed of a randomized test, which depends only on the test's name and on RunSeed.
func Seed(t testing.TB) uint64 {
	return RunSeed() + uint64(crc32.ChecksumIEEE([]byte(t.Name())))
}

// RunSeed returns the number from which this process derives all seeds. In the gate it is 0, so that a commit gets the same inputs
// in every run. Everywhere else it is fresh, unless TEST_RUN_SEED repeats that of an earlier run.
var RunSeed = sync.OnceValue(func() uint64 {
	if text := os.Getenv("TEST_RUN_SEED"); text != "" {
		seed, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			panic("TEST_RUN_SEED is not a number: " + text)
		}
		return seed
	}
	if InGate() {
		return 0
	}
	return rand.Uint64() >> 2
})

// Cases returns the first few of a test's cases, or all in `make test-long`. The first ones must reach each feature, and the
// rest are variations of them.
func Cases[T any](quick int, all ...T) []T { return all[:Count(quick, len(all))] }

// Count returns how often a test repeats something: quick, or thorough in `make test-long`. A count covers the same cases on
// every machine, which a duration would not.
func Count(quick, thorough int) int {
	if IsLong {
		return thorough
	}
	return quick
}
