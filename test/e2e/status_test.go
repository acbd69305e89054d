package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// awaitAnswer waits until a command that asks a node ends with an exit status and prints all of want.
func awaitAnswer(t *testing.T, n *harness.Node, line string, status int, want ...string) {
	t.Helper()
	wait.For(t, func() error {
		command := exec.Command(suite.Binary, append(strings.Fields(line), "--http", n.HTTP)...)
		command.Env = harness.Environment()
		out, _ := command.CombinedOutput()
		if got := command.ProcessState.ExitCode(); got != status {
			return fmt.Errorf("%s at %s: exit status %d, want %d: %s", line, n, got, status, out)
		}
		return lacks(string(out), want)
	})
}

func awaitMetrics(t *testing.T, n *harness.Node, want ...string) {
	t.Helper()
	wait.For(t, func() error {
		metrics, err := suite.Fetch("http://"+n.HTTP+"/metrics", http.StatusOK)
		if err != nil {
			return err
		}
		return lacks(metrics, want)
	})
}

func lacks(text string, want []string) error {
	for _, part := range want {
		if !strings.Contains(text, part) {
			return fmt.Errorf("no %q in:\n%s", part, text)
		}
	}
	return nil
}

// A process that hangs keeps its connections. The commands and the metrics do not take it for a spare.
func TestHungNodeIsNoSpare(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	asked, other, hung := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	awaitAnswer(t, asked, "may-stop", 0, asked.Name+" may stop")

	must(t, hung.Pause())
	awaitAnswer(t, asked, "status", 0, hung.Name+" is connected but does not answer. One more failure stops the cluster.")
	awaitAnswer(t, asked, "may-stop "+other.Name, 1, "("+hung.Name+": silent)")
	awaitAnswer(t, asked, "may-stop "+hung.Name, 0)
	awaitMetrics(t, asked, "holdfast_failures_tolerated 0\n", `holdfast_health{cause="member_silent",level="warning",member="`+hung.Name+`"} 1`)

	must(t, other.Kill())
	awaitAnswer(t, asked, "status", 1, "No quorum")
	awaitAnswer(t, asked, "may-stop", 1, "cannot tell")

	must(t, hung.Resume())
	must(t, c.Start())
	awaitAnswer(t, asked, "may-stop --wait 1m", 0)
}

// Any node names what is wrong with the files and the settings of another.
func TestStatusNamesFilesAndSettings(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ca, err := harness.NewCA(dir, "ca")
	must(t, err)
	cert, key, err := ca.Issue(filepath.Join(dir, "node"), "node", 72*time.Hour)
	must(t, err)
	c := suite.Start(t)
	asked, odd := c.Nodes[0], c.Nodes[1]
	must(t, odd.Stop())
	odd = odd.With("--tls-cert", cert, "--tls-key", key, "--backup-to", filepath.Join(dir, "backups"), "--backup-key-file", "none",
		"--maxmemory", "1gb")
	must(t, odd.Start())
	defer odd.Kill()
	wait.For(t, func() error {
		_, err := asked.Do("CONFIG", "SET", "maxmemory", "2gb")
		return err
	})
	awaitAnswer(t, asked, "status", 0, "expires within 14 days: --tls-cert", "differ in --backup-to", "At "+odd.Name+", --maxmemory is not in effect")

	must(t, os.WriteFile(key, []byte("half written"), 0o600))
	awaitAnswer(t, asked, "status", 0, odd.Name+" could not reload its changed files")
}
