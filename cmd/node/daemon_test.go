package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestAwaitInterrupt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		signals, ended := make(chan os.Signal, 2), false
		go awaitInterrupt(signals, func() { ended = true })
		signals <- syscall.SIGTERM
		synctest.Wait()
		if ended {
			t.Error("the copy of the first signal ends the process at once")
		}
		time.Sleep(2 * time.Second)
		signals <- syscall.SIGTERM
		synctest.Wait()
		if !ended {
			t.Error("another signal does not end the process")
		}
	})
}

// A restart keeps the pid and the arguments, and does not happen once a stop was asked for.
func TestRestart(t *testing.T) {
	if asked, child := os.LookupEnv("TEST_RESTART"); child {
		fmt.Print(os.Getpid(), " ")
		if asked == "done" {
			os.Exit(0)
		}
		os.Setenv("TEST_RESTART", "done")
		d, shutdown := newDaemon("json", "error"), make(chan struct{})
		d.shutdown = shutdown
		switch asked {
		case "SHUTDOWN":
			close(shutdown)
		case "SIGTERM":
			syscall.Kill(os.Getpid(), syscall.SIGTERM)
			<-d.signals
		}
		fmt.Print(d.restart(errors.New("cause")))
		os.Exit(0)
	}
	t.Parallel()
	for asked, want := range map[string]string{"nothing": "PID PID ", "SIGTERM": "PID cause", "SHUTDOWN": "PID cause"} {
		t.Run(asked, func(t *testing.T) {
			t.Parallel()
			cmd := exec.Command(os.Args[0], "-test.run", "^TestRestart$")
			cmd.Env = append(os.Environ(), "TEST_RESTART="+asked)
			out, err := cmd.CombinedOutput()
			if got := strings.ReplaceAll(string(out), fmt.Sprint(cmd.Process.Pid), "PID"); got != want || err != nil {
				t.Errorf("got %q, %v, want %q", got, err, want)
			}
		})
	}
}

// systemd must not restart a node whose next start would fail alike.
func TestFinalFailuresAreConfigErrors(t *testing.T) {
	if flag, child := os.LookupEnv("TEST_SERVE"); child {
		os.Args = []string{"holdfast", "serve", "--listen=127.0.0.1:0", "--bus=127.0.0.1:0", flag}
		main()
		return
	}
	t.Parallel()
	for flag, want := range map[string]string{
		"--restore-from=missing.rdb": "nothing was restored",
		"--dir=locked":               "permission denied",
		"--dir=locked/data":          "permission denied",
	} {
		t.Run(flag, func(t *testing.T) {
			if strings.Contains(flag, "locked") && os.Geteuid() == 0 {
				t.Skip("root can write anywhere")
			}
			cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^TestFinalFailuresAreConfigErrors$", "-test.timeout", "1m")
			cmd.Dir, cmd.Env = t.TempDir(), []string{"TEST_SERVE=" + flag, "NOTIFY_SOCKET=absent"}
			if err := os.Mkdir(filepath.Join(cmd.Dir, "locked"), 0o500); err != nil {
				t.Fatal(err)
			}
			out, err := cmd.CombinedOutput()
			if cmd.ProcessState.ExitCode() != 78 || !strings.Contains(string(out), want) {
				t.Errorf("got %v, want status 78 and %q:\n%s", err, want, out)
			}
		})
	}
}
