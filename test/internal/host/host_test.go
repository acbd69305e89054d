//go:build long && linux

package host

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/test/kit/need"
)

func init() { runtime.LockOSThread() } // TestMain then runs on the process's first thread

// A host's goroutine may begin on the process's first thread. It must move to another one: the
// first thread lives as long as the process, and would keep the host's namespaces and disk.
func TestMain(m *testing.M) {
	before, err := os.Readlink("/proc/thread-self/ns/mnt")
	if err == nil && os.Geteuid() == 0 { // otherwise the tests say what they need
		first := &Host{Name: "first", jobs: make(chan job), done: make(chan struct{})}
		failed := make(chan error)
		go func() {
			err = <-failed
			first.close()
		}()
		first.live(failed)
	}
	if after, _ := os.Readlink("/proc/thread-self/ns/mnt"); err != nil || after != before {
		fmt.Fprintf(os.Stderr, "the first thread was in %s and is in %s: %v\n", before, after, err)
		os.Exit(1)
	}
	runtime.UnlockOSThread()
	os.Exit(m.Run())
}

func network(t *testing.T, hosts int) *Network {
	t.Helper()
	need.Root(t)
	n, err := NewNetwork(t.TempDir(), hosts, 32<<20, 1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Close)
	return n
}

// listen opens a listener on a host. dial connects to it from another host.
func listen(t *testing.T, h *Host) net.Listener {
	t.Helper()
	var l net.Listener
	err := h.Enter(func() (err error) {
		l, err = net.Listen("tcp", h.IP+":7000")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func dial(h *Host, l net.Listener, timeout time.Duration) (c net.Conn, err error) {
	err = h.Enter(func() (err error) {
		c, err = net.DialTimeout("tcp", l.Addr().String(), timeout)
		return err
	})
	return c, err
}

// A TCP stream arrives whole and in order whatever the weather of the wire. Through a cut wire
// nothing arrives.
func TestWires(t *testing.T) {
	n := network(t, 2)
	l := listen(t, n.Hosts[1])
	message := bytes.Repeat([]byte("0123456789abcdef"), 16<<10)
	for _, test := range []struct {
		name    string
		weather Weather
	}{
		{"fair", Weather{}},
		{"slow", Weather{Delay: 5 * time.Millisecond}},
		{"overtaking", Weather{Delay: time.Millisecond, Jitter: 5 * time.Millisecond, Reorder: 0.1}},
		{"losing and doubling", Weather{Loss: 0.02, Duplicate: 0.05}},
	} {
		t.Run(test.name, func(t *testing.T) {
			n.Wires(func(_, _ int, w *Wire) { w.SetWeather(test.weather) })
			got := make(chan []byte, 1)
			go func() {
				c, err := l.Accept()
				if err != nil {
					got <- nil
					return
				}
				defer c.Close()
				all, _ := io.ReadAll(c)
				got <- all
			}()
			begun := time.Now()
			c, err := dial(n.Hosts[0], l, 10*time.Second)
			if err != nil {
				t.Fatal(err)
			}
			took := time.Since(begun)
			if _, err := c.Write(message); err != nil {
				t.Error(err)
			}
			c.Close()
			if all := <-got; !bytes.Equal(all, message) {
				t.Errorf("%d of %d bytes arrived, or others", len(all), len(message))
			}
			if _, dropped := n.Wire(0, 1).Carried(); (dropped > 0) != (test.weather.Loss > 0) {
				t.Errorf("%d packets were dropped", dropped)
			}
			if took < 2*test.weather.Delay && test.weather.Reorder == 0 {
				t.Errorf("connected after %v with %v each way", took, test.weather.Delay)
			}
		})
	}
	n.Wires(func(_, _ int, w *Wire) { w.SetWeather(Weather{}) })
	for _, wire := range []*Wire{n.Wire(0, 1), n.Wire(1, 0)} {
		wire.Cut(true)
		if c, err := dial(n.Hosts[0], l, 300*time.Millisecond); err == nil {
			c.Close()
			t.Error("connected although one way is cut")
		}
		wire.Cut(false)
	}
}

// The faults of a disk:
//   - a full disk has no room for a file
//   - a power cut loses exactly what was not fsynced
//   - a write to a slow disk waits while the disk is frozen
//
// Other hosts do not see the disk.
func TestDisk(t *testing.T) {
	n := network(t, 1)
	m, d := n.Hosts[0], n.Hosts[0].Disk
	write := func(name string, data []byte, sync bool) error {
		return m.Enter(func() error {
			file, err := os.Create(filepath.Join(d.Path, name))
			if err != nil {
				return err
			}
			defer file.Close()
			if _, err = file.Write(data); err == nil && sync {
				err = file.Sync()
			}
			return err
		})
	}
	megabyte := bytes.Repeat([]byte("x"), 1<<20)
	if err := d.Fill(64 << 10); err != nil {
		t.Fatal(err)
	}
	if err := write("more", megabyte, true); !errors.Is(err, unix.ENOSPC) {
		t.Errorf("a full disk: got %v", err)
	}
	if err := errors.Join(d.CutPower(), d.Fill(64<<10), d.Free(), d.CutPower()); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(write("synced", megabyte, true), write("unsynced", megabyte, false)); err != nil {
		t.Fatal(err)
	}
	if err := d.CutPower(); err != nil {
		t.Fatal(err)
	}
	size := func(name string) (size int64) {
		m.Enter(func() error {
			if info, err := os.Stat(filepath.Join(d.Path, name)); err == nil {
				size = info.Size()
			}
			return nil
		})
		return size
	}
	if size("synced") != 1<<20 || size("unsynced") != 0 {
		t.Errorf("after the power cut %d bytes of what was fsynced, %d of what was not", size("synced"), size("unsynced"))
	}
	const stall = 300 * time.Millisecond
	if err := d.Slow(stall, 10*time.Millisecond, 10*time.Second); err != nil {
		t.Fatal(err)
	}
	worst := time.Duration(0)
	for end := time.Now().Add(5 * time.Second); worst < stall/2 && time.Now().Before(end); {
		begun := time.Now()
		if err := write("slow", []byte("x"), true); err != nil {
			t.Error(err)
		}
		worst = max(worst, time.Since(begun))
	}
	if err := d.Fast(); err != nil {
		t.Error(err)
	}
	if worst < stall/2 {
		t.Errorf("the slowest write took %v on a disk that stands still for %v at a time", worst, stall)
	}
	if names, err := os.ReadDir(d.Path); err != nil || len(names) > 0 {
		t.Errorf("seen from elsewhere: %v, %v", names, err)
	}
}

// Close leaves no disk behind.
func TestClose(t *testing.T) {
	need.Root(t)
	dir := t.TempDir()
	n, err := NewNetwork(dir, 2, 32<<20, 1)
	if err != nil {
		t.Fatal(err)
	}
	n.Close()
	// The kernel unmounts a disk once the last thread of its host has ended, and writes the file
	// system back first. That takes seconds while other tests keep the disk busy.
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		loops, err := filepath.Glob("/sys/block/loop*/loop/backing_file")
		if err != nil {
			t.Fatal(err)
		}
		left := ""
		for _, loop := range loops {
			if text, _ := os.ReadFile(loop); strings.HasPrefix(string(text), dir) {
				left = loop
			}
		}
		if left == "" {
			return
		}
	}
	t.Error("a disk is still there")
}
