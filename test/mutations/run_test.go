//go:build long

package main

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// Each run tries one random mutation that is not slow. To try all takes an hour or two: go run ./test/mutations.
func TestOneMutation(t *testing.T) {
	quick := slices.DeleteFunc(slices.Clone(mutations), func(m mutation) bool { return m.slow })
	one := quick[rand.IntN(len(quick))]
	var out strings.Builder
	caught, err := run([]mutation{one}, &out)
	t.Log("\n" + out.String())
	if err != nil || !caught {
		t.Errorf("nobody noticed (%v); the name says how to try it again: go run ./test/mutations WORD", err)
	}
}

// A mutation that breaks nothing must be reported. So must one whose test fails even without it.
func TestMutationsThatProveNothing(t *testing.T) {
	harmless := mutation{
		name: "nothing", file: "test/mutations/mutations.go", old: "package main\n", new: "package main \n",
		pkg: "test/mutations", test: "TestMutationsApply",
	}
	failing := harmless
	failing.test = "TestThatDoesNotCompile("
	for want, m := range map[string]mutation{"NOT CAUGHT": harmless, "the test fails without it": failing} {
		var out strings.Builder
		if caught, err := run([]mutation{m}, &out); caught || err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("%s %s: caught %v, %v, want %q:\n%s", m.pkg, m.test, caught, err, want, out.String())
		}
	}
}
