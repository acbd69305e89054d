package harness

import (
	"testing"

	"holdfast/test/kit/wait"
)

// SIGTERM may end a process that has not logged anything yet. After that, the process has to catch
// the signal and exit with status 0.
func TestStopAtOnce(t *testing.T) {
	for script, good := range map[string]bool{
		"exec sleep 60":               true,
		"echo serving; exec sleep 60": false,
		"trap 'exit 0' TERM; echo serving; while :; do sleep 0.01; done": true,
		"trap 'exit 1' TERM; echo serving; while :; do sleep 0.01; done": false,
	} {
		n := NewProcess("n1", "", t.TempDir(), "/bin/sh", "-c", script)
		for life := range 2 { // the log of the first life does not count in the second
			if err := n.Start(); err != nil {
				t.Fatal(err)
			}
			wait.Until(t, "its first words", func() bool {
				return script == "exec sleep 60" || int64(len(n.Log())) > n.process.start
			})
			if err := n.Stop(); (err == nil) != good {
				t.Errorf("%s, life %d: %v", script, life+1, err)
			}
		}
	}
}
