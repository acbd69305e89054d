package status

import "testing"

func TestFailuresTolerated(t *testing.T) {
	// V is a reachable voter, v an unreachable one, N a reachable non-voter.
	for members, want := range map[string]int{"": -1, "V": 0, "VVV": 1, "VVv": 0, "VVvN": 0, "Vvv": -1, "VVVV": 1, "VVVVV": 2, "VVVvv": 0} {
		var s Status
		for _, m := range members {
			s.Members = append(s.Members, Member{Voter: m != 'N', Reachable: m != 'v'})
		}
		if got := s.FailuresTolerated(); got != want {
			t.Errorf("%q: got %d, want %d", members, got, want)
		}
	}
}
