//go:build long

package system

import (
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/need"
)

// A node that asks for a signal at the end of its parent gets it. So no node outlives a test that is killed. It
// starts a second time at its start, and has to keep this setting.
func TestNodeEndsWithParent(t *testing.T) {
	t.Parallel()
	need.Programs(t, "setpriv")
	for range 5 { // without care it depends on the thread that starts it again
		// The parent waits for the node's log: if it ended before setpriv has asked, there would be no signal.
		const script = `setpriv --pdeathsig KILL "$0" --dir "$1/data" --listen 127.0.0.1:0 --bus 127.0.0.1:0 > "$1/log" 2>&1 & echo $!
			sleep 0.5; for i in $(seq 600); do [ -s "$1/log" ] && break; sleep 0.1; done; kill -KILL $$`
		parent := exec.Command("sh", "-c", script, suite.Binary, t.TempDir())
		out, _ := parent.Output()
		pid, err := strconv.Atoi(strings.TrimSpace(string(out)))
		if err != nil {
			t.Fatalf("%q: %v", out, err)
		}
		for deadline := time.Now().Add(10 * time.Second); alive(pid); time.Sleep(10 * time.Millisecond) {
			if time.Now().After(deadline) {
				syscall.Kill(pid, syscall.SIGKILL)
				t.Fatalf("process %d outlives its parent", pid)
			}
		}
	}
}
