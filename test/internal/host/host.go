//go:build linux

package host

import (
	"fmt"
	"os/exec"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

// Host is a place where processes can run. One goroutine at a time may call its methods,
// except for Enter, which any number may call.
type Host struct {
	Name string
	IP   string // in the Network
	Disk *Disk

	jobs chan job
	done chan struct{}
}

type job struct {
	run func() error
	err chan error
}

// start makes a host without a disk. Its only interface is the loopback.
func start(name, ip string) (*Host, error) {
	h := &Host{Name: name, IP: ip, jobs: make(chan job), done: make(chan struct{})}
	failed := make(chan error)
	go h.live(failed)
	if err := <-failed; err != nil {
		return nil, fmt.Errorf("host %s: %w", name, err)
	}
	return h, nil
}

// live is the host's thread. The goroutine never unlocks the thread, so Go ends the thread with
// the goroutine and uses it for nothing else.
func (h *Host) live(failed chan<- error) {
	runtime.LockOSThread()
	if unix.Gettid() == unix.Getpid() { // the process's first thread would live as long as the process
		go h.live(failed)
		<-h.done
		runtime.UnlockOSThread()
		return
	}
	defer close(h.done)
	err := unix.Unshare(unix.CLONE_NEWNET | unix.CLONE_NEWNS)
	if err != nil {
		err = fmt.Errorf("make network and mount namespaces, which needs root: %w", err)
	} else if err = unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err == nil {
		err = run("ip", "link", "set", "lo", "up")
	}
	failed <- err
	if err != nil {
		return
	}
	for j := range h.jobs {
		j.err <- j.run()
	}
}

// Enter runs a function on the host: it sees the host's files, and the sockets it opens and the
// processes it starts belong to the host.
func (h *Host) Enter(do func() error) error {
	j := job{do, make(chan error, 1)}
	h.jobs <- j
	return <-j.err
}

// run runs a program on the host whose thread calls it.
func run(program string, args ...string) error {
	path, err := exec.LookPath(program)
	if err != nil {
		path = "/usr/sbin/" + program // not every user has it in PATH
	}
	out, err := exec.Command(path, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s %s: %w: %s", program, strings.Join(args, " "), err, out)
	}
	return nil
}

// close ends the host. Processes that were started with a death signal end with it.
func (h *Host) close() {
	close(h.jobs)
	<-h.done
}
