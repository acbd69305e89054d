package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// The longest prefix counts, of each kind.
func TestLongestPrefix(t *testing.T) {
	dice := rand.New(rand.NewPCG(1, 2))
	word := func() (s string) {
		for range dice.IntN(6) {
			s += string("ab\xff"[dice.IntN(3)])
		}
		return s
	}
	for range 300 {
		var all policies
		set := map[[2]string]string{} // values by kind and prefix
		for i := range dice.IntN(12) {
			one := prefixPolicy{kind: []string{"a", "b"}[dice.IntN(2)], prefix: word(), value: fmt.Sprint(i)}
			all, set[[2]string{one.kind, one.prefix}] = all.with(one), one.value
		}
		if len(all) != len(set) {
			t.Fatalf("%v: want %v", all, set)
		}
		for range 50 {
			key, want := word(), ""
			for n := range len(key) + 1 {
				if value, ok := set[[2]string{"a", key[:n]}]; ok {
					want = value
				}
			}
			got := all.find("a", []byte(key))
			if got == nil && want != "" || got != nil && got.value != want {
				t.Fatalf("%q in %v: got %v, want %q", key, all, got, want)
			}
		}
	}
}

// Policies are part of snapshots. Without any, a snapshot is
// that of an earlier version, so that nodes of both versions agree during an upgrade.
func TestPoliciesInSnapshots(t *testing.T) {
	write := func(m *Machine) []byte {
		s := m.Snapshot()
		defer s.Release()
		var file bytes.Buffer
		if _, err := s.WriteTo(&file); err != nil {
			t.Fatal(err)
		}
		return file.Bytes()
	}
	m := newTimedMachine()
	m.write("POLICY SET sess: touch 1%")
	m.write("POLICY DEL sess:")
	if bytes.Contains(write(m.Machine), []byte("holdfast-policies")) {
		t.Error("the snapshot has a field for no policies")
	}
	m.write("POLICY SET sess: touch 1%")
	later := m.policies().with(prefixPolicy{kind: "later", prefix: "a b ", value: "x y"})
	m.policyList.set(nil, &later)
	if err := New().Restore(bytes.NewReader(write(m.Machine))); !errors.Is(err, ErrUnsupported) {
		t.Errorf("a policy of a later release: %v", err)
	}
}

func TestPolicyLimits(t *testing.T) {
	m := newTimedMachine()
	for i := range maxPolicies {
		m.write(fmt.Sprintf("POLICY SET %d touch 1%%", i))
	}
	if got := m.apply(commandCall("POLICY", "SET", "more", "touch", "1%")); !strings.HasPrefix(got, "-ERR too many policies") {
		t.Errorf("got %q", got)
	}
	m.write("POLICY SET 5 touch 2%")
	if got := m.policies().find(touchPolicy, []byte("5")); len(m.policies()) != maxPolicies || got.value != "2%" {
		t.Errorf("%d policies, %v", len(m.policies()), got)
	}
}
