//go:build linux

package delay

import (
	"bytes"
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// connect returns both ends of a connection through a proxy.
func connect(t testing.TB, oneWay func(net.Conn) (time.Duration, error)) (client, server net.Conn) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	proxy, err := Listen(listener.Addr().String(), oneWay)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(proxy.Close)
	client, err = net.Dial("tcp", proxy.Addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	server, err = listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	return client, server
}

// In either direction all bytes arrive in order, not before their time, and before the end of the connection.
func TestBytesArriveLate(t *testing.T) {
	const delay = 20 * time.Millisecond
	sent := bytes.Repeat([]byte("0123456"), 50_000)
	for _, direction := range []string{"request", "reply"} {
		from, to := connect(t, func(net.Conn) (time.Duration, error) { return delay, nil })
		if direction == "reply" {
			from, to = to, from
		}
		begun := time.Now()
		go func() {
			from.Write(sent)
			from.Close()
		}()
		got, err := io.ReadAll(to)
		took := time.Since(begun)
		if err != nil || !bytes.Equal(got, sent) || took < delay {
			t.Errorf("%s: %d of %d bytes after %v, want at least %v: %v", direction, len(got), len(sent), took, delay, err)
		}
	}
}

func TestOpenedBy(t *testing.T) {
	connect(t, func(client net.Conn) (time.Duration, error) {
		for pid, want := range map[int]bool{os.Getpid(): true, os.Getppid(): false} {
			got, err := OpenedBy(client, pid)
			if got != want || err != nil {
				t.Errorf("opened by process %d: got %v, %v, want %v", pid, got, err, want)
			}
		}
		return 0, nil
	})
}

// A server that inherited the priority, or a later load that kept it, would distort a comparison.
func TestPriorityDoesNotSpread(t *testing.T) {
	policy := func(pid int) uint32 {
		attr, err := unix.SchedGetAttr(pid, 0)
		if err != nil {
			t.Fatal(err)
		}
		return attr.Policy
	}
	processors := runtime.GOMAXPROCS(0)
	restore, refusal := Prioritize()
	during := policy(os.Getpid())
	child := exec.Command("true")
	err := child.Start()
	restore()
	if err != nil {
		t.Fatal(err)
	}
	defer child.Wait()
	if refusal == nil && during != unix.SCHED_RR {
		t.Errorf("got policy %d, want real time", during)
	}
	if policy(child.Process.Pid) == unix.SCHED_RR {
		t.Error("a child has inherited the priority")
	}
	if policy(os.Getpid()) == unix.SCHED_RR || runtime.GOMAXPROCS(0) != processors {
		t.Error("the scheduling was not restored")
	}
}

// BenchmarkHalfMillisecond shows by how much a Timer and time.Sleep oversleep.
func BenchmarkHalfMillisecond(b *testing.B) {
	const delay = 500 * time.Microsecond
	timer, err := NewTimer()
	if err != nil {
		b.Fatal(err)
	}
	defer timer.Close()
	b.Run("Timer", func(b *testing.B) {
		for b.Loop() {
			timer.SleepUntil(time.Now().Add(delay))
		}
	})
	b.Run("time.Sleep", func(b *testing.B) {
		for b.Loop() {
			time.Sleep(delay) // wall time: it is what is measured
		}
	})
}
