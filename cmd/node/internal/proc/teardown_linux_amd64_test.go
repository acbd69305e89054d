package proc

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/kit/wait"
)

// The keeper holds no file of its parent, and does not outlive it for long.
func TestKeeperEndsWithItsParent(t *testing.T) {
	if os.Getenv("BE_KEEPERS_PARENT") != "" {
		fmt.Println(keepAddressSpace())
		io.Copy(io.Discard, os.Stdin)
		return
	}
	parent := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=3m")
	parent.Env = append(os.Environ(), "BE_KEEPERS_PARENT=1")
	parent.StdinPipe()
	out, _ := parent.StdoutPipe()
	if err := parent.Start(); err != nil {
		t.Fatal(err)
	}
	defer parent.Wait()
	defer parent.Process.Kill()
	if said, _ := bufio.NewReader(out).ReadString('\n'); strings.HasPrefix(said, "clo") {
		t.Skip("this kernel or sandbox refuses ", said)
	}
	var keeper string
	wait.Until(t, "the keeper to start", func() bool {
		all, _ := filepath.Glob("/proc/[0-9]*")
		for _, keeper = range all {
			if stat, _ := os.ReadFile(keeper + "/stat"); strings.Contains(string(stat), fmt.Sprintf("(memory-keeper) S %d ", parent.Process.Pid)) {
				return true
			}
		}
		return false
	})
	if files, err := os.ReadDir(keeper + "/fd"); len(files) != 1 {
		t.Errorf("the keeper has %d open files, want only its pipe (%v)", len(files), err)
	}
	parent.Process.Kill()
	wait.Until(t, "the keeper to end", func() bool {
		stat, _ := os.ReadFile(keeper + "/stat")
		return !strings.Contains(string(stat), "(memory-keeper)") || strings.Contains(string(stat), ") Z ")
	})
}
