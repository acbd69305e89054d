// Package lan gives a process on Linux a private network whose cables it can cut.
package lan

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
)

// LAN is a network inside this process: a bridge, and a network namespace for each node with a
// cable to the bridge. A cable can be cut. Then every packet is lost in both directions. No side
// gets a reset or a refusal, and the node's interface stays up.
//
// If the kernel allows user namespaces, this does not need root: see Isolate.
type LAN struct{ Places []*Place }

// Place is a namespace, and the thread that is in it.
type Place struct {
	IP   string
	port string // the end of the cable at the bridge
	jobs chan job
}

type job struct {
	run func() error
	err chan error
}

// insideVariable has the pid, so that an inherited value cannot make a process change the machine's real network.
const insideVariable = "DRILL_INSIDE"

// Inside reports whether this process has moved to its own network namespace.
func Inside() bool { return os.Getenv(insideVariable) == strconv.Itoa(os.Getpid()) }

// Isolate starts the program again, as the same process, in its own network namespace. There it returns nil.
func Isolate() error {
	if Inside() {
		return nil
	}
	unshare, err := exec.LookPath("unshare")
	if err != nil {
		return errors.New("a private network needs Linux with the programs unshare and ip")
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	var out []byte
	for _, flags := range []string{"-n", "-rn"} { // in a user namespace, root would lose its access to the files of others
		probe := exec.Command(unshare, flags, ipProgram(), "-batch", "-")
		probe.Env = []string{} // the user's variables may hold secrets
		probe.Stdin = strings.NewReader("link add type bridge\nlink add type veth\n")
		out, err = probe.CombinedOutput()
		if err == nil {
			args := append([]string{unshare, flags, "--", self}, os.Args[1:]...)
			os.Setenv(insideVariable, strconv.Itoa(os.Getpid()))
			defer os.Unsetenv(insideVariable)
			return syscall.Exec(unshare, args, os.Environ())
		}
	}
	return fmt.Errorf("a private network is not available here: %s", cmp.Or(strings.TrimSpace(string(out)), err.Error()))
}

// New makes the network. Isolate has to succeed first.
func New(places int) (*LAN, error) {
	l := &LAN{}
	for _, args := range []string{"link set lo up", "link add lan type bridge", "link set lan up"} {
		if err := ip(args); err != nil {
			return nil, err
		}
	}
	for i := 1; i <= places; i++ {
		p := &Place{IP: fmt.Sprintf("10.0.0.%d", i), port: fmt.Sprintf("port%d", i), jobs: make(chan job)}
		l.Places = append(l.Places, p)
		if err := p.start(); err != nil {
			l.Close()
			return nil, fmt.Errorf("a network namespace for node %d: %w", i, err)
		}
	}
	return l, nil
}

// start starts the place's thread and connects the cable. The goroutine never unlocks the thread,
// so Go ends the thread with the goroutine.
func (p *Place) start() error {
	thread := make(chan int)
	failed := make(chan error)
	go func() {
		runtime.LockOSThread()
		id, err := unshareNetwork()
		thread <- id
		failed <- err
		for j := range p.jobs {
			j.err <- j.run()
		}
	}()
	namespace := fmt.Sprintf("/proc/%d/task/%d/ns/net", os.Getpid(), <-thread)
	if err := <-failed; err != nil {
		return err
	}
	if err := ip("link add " + p.port + " type veth peer name eth0 netns " + namespace); err != nil {
		return err
	}
	if err := errors.Join(p.Cut(false), ip("link set "+p.port+" up")); err != nil {
		return err
	}
	return p.Enter(func() error {
		return errors.Join(ip("link set lo up"), ip("address add "+p.IP+"/24 dev eth0"), ip("link set eth0 up"))
	})
}

// Enter runs a function at the place: its sockets and processes belong to the place.
func (p *Place) Enter(do func() error) error {
	j := job{do, make(chan error, 1)}
	p.jobs <- j
	return <-j.err
}

// DialContext connects a client that is at the place.
func (p *Place) DialContext(ctx context.Context, network, addr string) (c net.Conn, err error) {
	err = p.Enter(func() (err error) {
		c, err = new(net.Dialer).DialContext(ctx, network, addr)
		return err
	})
	return c, err
}

// Cut cuts the cable, or mends it.
func (p *Place) Cut(cut bool) error {
	if cut {
		return ip("link set " + p.port + " nomaster")
	}
	return ip("link set " + p.port + " master lan")
}

// At returns the place of the node with an address.
func (l *LAN) At(addr string) *Place {
	for _, p := range l.Places {
		if strings.HasPrefix(addr, p.IP+":") {
			return p
		}
	}
	panic("lan: nobody is at " + addr)
}

// Close ends the threads of the places.
func (l *LAN) Close() {
	for _, p := range l.Places {
		close(p.jobs)
	}
}

// ip runs the program ip in the namespace of the calling thread.
func ip(args string) error {
	cmd := exec.Command(ipProgram(), strings.Fields(args)...)
	cmd.Env = []string{} // the user's variables may hold secrets
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("ip %s: %w: %s", args, err, strings.TrimSpace(string(out)))
	}
	return nil
}

func ipProgram() string {
	if path, err := exec.LookPath("ip"); err == nil {
		return path
	}
	return "/usr/sbin/ip" // not every user has it in PATH
}
