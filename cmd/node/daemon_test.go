package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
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
			t.Error("the copy of the first signal ends the program at once")
		}
		time.Sleep(2 * time.Second)
		signals <- syscall.SIGTERM
		synctest.Wait()
		if !ended {
			t.Error("another signal does not end the program")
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
