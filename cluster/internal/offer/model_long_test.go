//go:build long

package offer_test

import "testing"

// TestModelLarge lets the changes of two leaders compete, and lets a leader return after a change.
func TestModelLarge(t *testing.T) {
	checkModel(t, []modelCase{
		{"three elections", 0, bounds{voters: 3, elections: 3, commands: 1}, safe},
		{"two changes from three voters", 0, bounds{voters: 3, elections: 1, commands: 1, changes: 2}, safe},
		{"two changes from four voters", 0, bounds{voters: 4, elections: 1, commands: 1, changes: 2}, safe},
		{"two elections and a change", 0, bounds{voters: 3, elections: 2, commands: 1, changes: 1}, safe},
	})
}
