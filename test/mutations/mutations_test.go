package main

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// Each mutation still has its place in the source.
func TestMutationsApply(t *testing.T) {
	for _, m := range mutations {
		for _, e := range m.edits() {
			text, err := os.ReadFile(filepath.Join(harness.Root(), e.file))
			if err == nil {
				_, err = e.apply(string(text))
			}
			if err != nil {
				t.Errorf("%s: %v", m.name, err)
			}
		}
	}
}

// Each run of the tests tries a random mutation that is not slow; the gate always tries the same one, whose test has no goroutines.
// To try all takes half an hour: go run ./test/mutations.
// It has three tries to be caught, because some tests look at the right moment only if the machine is not busy.
func TestOneMutation(t *testing.T) {
	quick := slices.DeleteFunc(slices.Clone(mutations), func(m mutation) bool { return m.slow })
	if need.InGate() {
		quick = slices.DeleteFunc(quick, func(m mutation) bool { return m.test != "TestEntriesKeepTheirRules" })[:1]
	}
	one := quick[rand.IntN(len(quick))]
	for range 3 {
		var out strings.Builder
		caught, err := run([]mutation{one}, &out)
		t.Log("\n" + out.String())
		if err != nil {
			t.Fatal(err)
		}
		if caught {
			return
		}
	}
	t.Error("nobody noticed; the name says how to try it again: go run ./test/mutations WORD")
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
