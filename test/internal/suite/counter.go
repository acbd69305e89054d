package suite

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// Counter is a client that increments a key again and again, with a rest of 5 ms. It has what came of each
// command.
type Counter struct {
	Name  string
	Input io.Closer  // it ends when this is closed
	Ended chan error // gets an error, or nil, when it has ended

	mu      sync.Mutex
	ok      int // successful commands
	value   int // reply to the last one
	last    time.Time
	pause   time.Duration // the longest time without one since Reset
	failure []string      // since Reset
	failed  int           // commands that have failed since the start
	said    string        // its last line that was no success
}

// note adds a line: "ok VALUE" or "error TEXT". Any other is what the library says by itself.
func (c *Counter) note(line string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if strings.HasPrefix(line, "error ") {
		c.failure = append(c.failure, line)
		c.failed++
	}
	if !strings.HasPrefix(line, "ok ") {
		c.said = line
		return
	}
	now := time.Now()
	if !c.last.IsZero() {
		c.pause = max(c.pause, now.Sub(c.last))
	}
	c.ok, c.last = c.ok+1, now
	before := c.value
	if fmt.Sscanf(line, "ok %d", &c.value); c.value < before {
		c.failure = append(c.failure, fmt.Sprintf("%s %d to %d", WentBack, before, c.value))
	}
}

// WentBack begins a failure that no client may ever see.
const WentBack = "the value went back from"

// Reset forgets the pauses and failures so far.
func (c *Counter) Reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pause, c.failure = 0, nil
}

// Said returns the last line that was no success.
func (c *Counter) Said() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.said
}

// State returns the number of successful commands, and the longest pause and the failures since Reset.
func (c *Counter) State() (ok int, pause time.Duration, failure []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ok, c.pause, c.failure
}

// WaitOK waits until the client has had some more successful commands.
func (c *Counter) WaitOK(t *testing.T, more int) {
	t.Helper()
	WaitAll(t, []*Counter{c}, more)
}

// WaitAll waits until each client has had some more successful commands.
func WaitAll(t *testing.T, clients []*Counter, more int) {
	t.Helper()
	var before []int
	for _, c := range clients {
		ok, _, _ := c.State()
		before = append(before, ok)
	}
	deadline := time.Now().Add(2 * time.Minute) // several interpreters may have yet to start
	for i, c := range clients {
		for ; ; time.Sleep(5 * time.Millisecond) {
			ok, _, failure := c.State()
			if ok >= before[i]+more {
				break
			}
			if time.Now().After(deadline) {
				t.Fatalf("%s had %d successful commands in 2 minutes; %d errors, at last: %s", c.Name, ok-before[i], len(failure), c.Said())
			}
		}
	}
}

// Surplus returns how many increments more there were than successful commands. It is below 0 if some were
// lost, and above if some ran twice, or had no reply.
func (c *Counter) Surplus() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.value - c.ok
}

// Failed returns how many commands have failed since the start. Each may have run nonetheless.
func (c *Counter) Failed() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failed
}

// StartCounter runs a program that prints the lines of a counter, until the test ends.
func StartCounter(t *testing.T, name string, env []string, program ...string) *Counter {
	t.Helper()
	need.Programs(t, program[0])
	if program[0] == "node" {
		need.NodeModules(t, ClientsDir())
	}
	c := &Counter{Name: name, Ended: make(chan error, 1)}
	command := exec.CommandContext(t.Context(), program[0], program[1:]...)
	command.Env = append(append(os.Environ(), "KEY="+name), env...)
	command.SysProcAttr = harness.EndWith(syscall.SIGKILL)
	out, err := command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if c.Input, err = command.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	command.Stderr = command.Stdout
	if err := command.Start(); err != nil {
		t.Fatalf("%v: scripts/deps installs what it needs", err)
	}
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			c.note(lines.Text())
		}
		c.Ended <- command.Wait()
	}()
	return c
}

// closed is a Closer that notes that it was closed.
type closed struct{ atomic.Bool }

func (c *closed) Close() error { c.Store(true); return nil }

// Count runs a counter in this process, until the test ends at the latest.
func Count(t *testing.T, name string, incr func(ctx context.Context, key string) (int64, error)) *Counter {
	var stopped closed
	c := &Counter{Name: name, Input: &stopped, Ended: make(chan error, 1)}
	go func() {
		defer func() { c.Ended <- nil }()
		for ; t.Context().Err() == nil && !stopped.Load(); time.Sleep(5 * time.Millisecond) {
			if value, err := incr(t.Context(), name); err != nil {
				c.note(fmt.Sprint("error ", err))
			} else {
				c.note(fmt.Sprint("ok ", value))
			}
		}
	}()
	return c
}

// WaitValue waits until a value is the last that the client has got.
func (c *Counter) WaitValue(t *testing.T, want int) {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(5 * time.Millisecond) {
		c.mu.Lock()
		value, failures := c.value, c.failure
		c.mu.Unlock()
		if value == want {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s still reads %d, not %d; errors: %.1000q", c.Name, value, want, failures)
		}
	}
}
