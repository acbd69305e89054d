// Package lan gives a process on Linux a private virtual network, in which it can disconnect single nodes to simulate a
// network partition.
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

// LAN is a virtual network that belongs to this process: a bridge, and for each node a network namespace with a virtual
// cable (a veth pair) to the bridge. When a cable is cut, every packet is lost in both directions. Neither side gets a
// reset or a refusal, and the node's interface stays up.
//
// If the kernel allows user namespaces, a LAN does not need root: see Isolate.
type LAN struct{ Places []*Place }

// Place is one host of a LAN: a network namespace, and a dedicated thread that runs functions inside it.
type Place struct {
	IP   string
	port string // name of the veth interface that connects this namespace to the bridge
	jobs chan job
}

type job struct {
	run func() error
	err chan error
}

// insideVariable is the environment variable that marks a process which Isolate has re-executed. Its value is that
// process's pid, so that a value inherited by another process cannot make it change the machine's real network.
const insideVariable = "DRILL_INSIDE"

// Inside reports whether Isolate has moved this process to its own network namespace.
func Inside() bool { return os.Getenv(insideVariable) == strconv.Itoa(os.Getpid()) }

// Isolate re-executes the binary, under the same pid, in a new network namespace. It returns nil only in the
// re-executed process, and otherwise an error if isolation is unavailable.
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
	for _, flags := range []string{"-n", "-rn"} {
		// Try unshare first without a user namespace and only then with one (-r), because inside a user namespace root
		// loses access to other users' files.
		probe := exec.Command(unshare, flags, ipProgram(), "-batch", "-")
		probe.Env = []string{} // pass no environment, because the user's variables may hold secrets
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

// New creates a network with the given number of hosts. Isolate must have succeeded first.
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

// start creates the place's network namespace on a dedicated thread, and connects it to the bridge. The goroutine never
// unlocks its thread, so Go terminates the thread when the goroutine exits.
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

// Enter runs a function inside the place's network namespace, so that the sockets and processes that the function
// creates belong to that namespace.
func (p *Place) Enter(do func() error) error {
	j := job{do, make(chan error, 1)}
	p.jobs <- j
	return <-j.err
}

// DialContext opens a connection from inside the place's network namespace.
func (p *Place) DialContext(ctx context.Context, network, addr string) (c net.Conn, err error) {
	err = p.Enter(func() (err error) {
		c, err = new(net.Dialer).DialContext(ctx, network, addr)
		return err
	})
	return c, err
}

// Cut disconnects the place from the bridge if cut is true, and reconnects it if cut is false.
func (p *Place) Cut(cut bool) error {
	if cut {
		return ip("link set " + p.port + " nomaster")
	}
	return ip("link set " + p.port + " master lan")
}

// CutFrom drops all packets between this place and another if cut is true, and lets them pass again if cut is false. Both
// still reach the other places. It gives each a wrong hardware address for the other, so neither gets an error.
func (p *Place) CutFrom(other *Place, cut bool) error {
	misdirect := func(from, to *Place) error {
		command := "neighbour del " + to.IP + " dev eth0"
		if cut {
			command = "neighbour replace " + to.IP + " lladdr 02:00:00:00:00:00 nud permanent dev eth0"
		}
		return from.Enter(func() error { return ip(command) })
	}
	return errors.Join(misdirect(p, other), misdirect(other, p))
}

// At returns the place whose IP address is the host of addr, a HOST:PORT. It panics if there is none.
func (l *LAN) At(addr string) *Place {
	for _, p := range l.Places {
		if strings.HasPrefix(addr, p.IP+":") {
			return p
		}
	}
	panic("lan: nobody is at " + addr)
}

// Close stops the threads that run the places' network namespaces.
func (l *LAN) Close() {
	for _, p := range l.Places {
		close(p.jobs)
	}
}

// ip runs ip(8) with the space-separated args, in the network namespace of the calling thread.
func ip(args string) error {
	cmd := exec.Command(ipProgram(), strings.Fields(args)...)
	cmd.Env = []string{} // pass no environment, because the user's variables may hold secrets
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
	return "/usr/sbin/ip" // the usual location, which is not in every user's PATH
}
