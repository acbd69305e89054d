package fsm

import (
	"bytes"
	"testing"
)

// What a node counts must not depend on a history that its snapshot does not have.
func TestRestoredMachineCountsTheSame(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ name, before, after string }{
		{"a set that has lost its large integer", "SADD|s|1|2|3|5000000000;SREM|s|5000000000", "SADD|s|4"},
		{"a watched key that has changed", "WATCH|1|a|b;SET|a|1", "FLUSHALL"},
	} {
		original, restored := newVersioned(LatestVersion), newVersioned(LatestVersion)
		original.do(test.before)
		if err := restored.Restore(bytes.NewReader(snapshotOf(t, original.Machine))); err != nil {
			t.Fatal(err)
		}
		original.do(test.after)
		restored.do(test.after)
		if restored.work != original.work || restored.usedMemory() != original.usedMemory() {
			t.Errorf("%s: got %d instructions and %d bytes, want %d and %d", test.name, restored.work, restored.usedMemory(),
				original.work, original.usedMemory())
		}
	}
}
