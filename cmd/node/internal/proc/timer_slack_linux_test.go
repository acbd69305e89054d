package proc

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// The process starts again once, and keeps its id. A value that somebody has chosen stays. If the setting has
// no effect, the process does not start a third time.
func TestTimerSlack(t *testing.T) {
	if os.Getenv("TEST_TIMER_SLACK") != "" { // this is the process that starts again
		runtime.LockOSThread() // each thread has its own slack
		if os.Getenv("TEST_TIMER_SLACK") == "ignored" {
			unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(usualTimerSlack), 0, 0, 0)
		}
		for _, when := range []string{"before", "after"} {
			slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
			fmt.Println(os.Getpid(), when, time.Duration(slack), err)
			SetTimerSlack()
		}
		os.Exit(0)
	}
	for _, test := range []struct {
		inherited time.Duration
		setting   string
		want      string
	}{
		{usualTimerSlack, "ignored", "PID before 50µs <nil>, PID before 50µs <nil>, PID after 50µs <nil>, "},
		{usualTimerSlack, "works", "PID before 50µs <nil>, PID before 1ms <nil>, PID after 1ms <nil>, "},
		{2 * time.Millisecond, "works", "PID before 2ms <nil>, PID after 2ms <nil>, "},
	} {
		cmd := exec.Command(os.Args[0], "-test.run", "^TestTimerSlack$")
		cmd.Env = append(os.Environ(), "TEST_TIMER_SLACK="+test.setting)
		var output strings.Builder
		cmd.Stdout, cmd.Stderr = &output, &output
		started := make(chan error)
		go func() {
			runtime.LockOSThread() // until this thread ends
			unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(test.inherited), 0, 0, 0)
			started <- cmd.Start()
		}()
		if err := <-started; err != nil {
			t.Fatal(err)
		}
		err := cmd.Wait()
		got := strings.NewReplacer(fmt.Sprint(cmd.Process.Pid), "PID", "\n", ", ").Replace(output.String())
		if got != test.want {
			t.Errorf("%v: %q, %v, want %q", test.inherited, got, err, test.want)
		}
	}
}
