//go:build long

package main

import (
	"strings"
	"testing"
)

func TestMutationsAreCaught(t *testing.T) {
	caught, err := run(mutations, t.Output())
	if err != nil {
		t.Fatal(err)
	}
	if !caught {
		t.Error("not every mutation was caught; to repeat one: go run ./test/mutations 'PART OF ITS NAME'")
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
