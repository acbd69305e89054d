package disks

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"holdfast/test/internal/seccomp"
)

// fault is a way in which a disk fails, beginning with a chosen call of the node n1.
type fault struct {
	name    string
	errno   unix.Errno
	lasting bool // all later calls that can return errno fail too
	full    bool // the disks of all nodes refuse from then on what needs a new block, and nothing else
}

var faults = []fault{
	{name: "full disks", errno: unix.ENOSPC, full: true},
	{name: "one EIO", errno: unix.EIO},
	{name: "one ENOSPC", errno: unix.ENOSPC},
	{name: "lasting EIO", errno: unix.EIO, lasting: true},
	{name: "lasting ENOSPC", errno: unix.ENOSPC, lasting: true}, // as on a copy-on-write file system or a thin volume
}

// faultNamed returns one of the faults, or the zero value, which fails no call.
func faultNamed(name string) fault {
	for _, f := range faults {
		if f.name == name {
			return f
		}
	}
	return fault{}
}

// canFail reports whether a call can return the fault's error.
func (f fault) canFail(stores bool) bool { return stores || f.errno == unix.EIO }

// A child announces each phase of its trial by calling stat on one of these names in the trial's directory.
const (
	faultsBegin = "faults-begin"
	faultsEnd   = "faults-end"
	powerCut    = "power-cut"
)

// These variables tell a child which trial to run.
const (
	dirVariable      = "HOLDFAST_DISKS_DIR"
	scenarioVariable = "HOLDFAST_DISKS_SCENARIO"
	faultVariable    = "HOLDFAST_DISKS_FAULT"
)

// trial runs one scenario in a child process, and plays its disks.
type trial struct {
	scenario string
	fault    fault
	at       string // the site of the first call that fails; "" for none

	dir    string
	files  files
	armed  bool
	struck bool
	counts map[site]int
	sites  []site // the calls of n1 between faultsBegin and faultsEnd
	err    error
}

// run returns when the child has ended, and fails the test unless the child has passed.
func (r *trial) run(t *testing.T) {
	r.files, r.counts = files{}, map[site]int{}
	defer r.files.close()
	dir, err := os.MkdirTemp("", "trial") // the name of t.TempDir would put the test's words into the nodes' messages
	must(t, err)
	defer os.RemoveAll(dir)
	r.dir, err = filepath.EvalSymlinks(dir)
	must(t, err)

	var output bytes.Buffer
	child, listener := r.start(t, &output)
	memory, err := os.Open(fmt.Sprintf("/proc/%d/mem", child.Process.Pid))
	must(t, err)
	defer memory.Close()
	served := make(chan struct{})
	go func() {
		defer close(served)
		r.serve(listener, memory)
	}()
	err = child.Wait()
	listener.Close()
	<-served
	if err := errors.Join(err, r.err); err != nil {
		t.Fatalf("%v\n%s", err, &output)
	}
}

// start starts the child, and receives the listener for its system calls: see interceptOwnCalls.
func (r *trial) start(t *testing.T, output *bytes.Buffer) (*exec.Cmd, *os.File) {
	sockets, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	must(t, err)
	defer unix.Close(sockets[0])
	theirs := os.NewFile(uintptr(sockets[1]), "socket")
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestDiskErrors$", "-test.timeout=3m")
	child.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=400", dirVariable+"="+r.dir, scenarioVariable+"="+r.scenario, faultVariable+"="+r.fault.name)
	child.Stdout, child.Stderr, child.ExtraFiles = output, output, []*os.File{theirs}
	must(t, errors.Join(child.Start(), theirs.Close()))

	control := make([]byte, unix.CmsgSpace(4))
	_, length, _, _, err := unix.Recvmsg(sockets[0], make([]byte, 1), control, unix.MSG_CMSG_CLOEXEC)
	must(t, err)
	if length == 0 {
		if err := child.Wait(); err != nil {
			t.Fatalf("%v\n%s", err, output)
		}
		t.Skip("this kernel or container does not let a process intercept system calls")
	}
	messages, err := unix.ParseSocketControlMessage(control)
	must(t, err)
	descriptors, err := unix.ParseUnixRights(&messages[0])
	must(t, err)
	return child, os.NewFile(uintptr(descriptors[0]), "seccomp")
}

// interceptOwnCalls runs in a child, and hands the listener for its system calls to the parent.
func interceptOwnCalls(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	listener, err := seccomp.Intercept(seccomp.Process, interceptedCalls()...)
	if seccomp.Unavailable(err) {
		t.Skip(err)
	}
	must(t, err)
	raw, err := listener.SyscallConn()
	must(t, err)
	const socket = 3 // the first of ExtraFiles
	raw.Control(func(fd uintptr) { err = unix.Sendmsg(socket, []byte{0}, unix.UnixRights(int(fd)), nil, 0) })
	must(t, errors.Join(err, listener.Close()))
}

func (r *trial) serve(listener, memory *os.File) {
	for {
		raw, err := seccomp.Next(listener)
		if err != nil {
			return
		}
		call := decode(raw, memory)
		name, inside := strings.CutPrefix(call.path, r.dir+"/")
		if !inside {
			seccomp.Resume(listener, raw)
			continue
		}
		r.enter(name)
		failed := r.armed && r.fails(call, name == "n1" || strings.HasPrefix(name, "n1/"))
		r.files.record(call, failed)
		switch {
		case failed:
			seccomp.Answer(listener, raw, r.fault.errno)
		case call.name == "fsync":
			seccomp.Answer(listener, raw, 0) // files decides what is durable, so the real disk is spared
		default:
			seccomp.Resume(listener, raw)
		}
	}
}

// enter begins the phase that a file name announces, if it is such a name.
func (r *trial) enter(name string) {
	switch name {
	case faultsBegin:
		r.armed = true
	case faultsEnd:
		r.armed = false
	case powerCut:
		r.err = r.files.cutPower()
	}
}

// fails reports whether a call fails. ofVictim says that the call is one of n1.
func (r *trial) fails(call diskCall, ofVictim bool) bool {
	strikes := false
	if ofVictim {
		kind := siteOf(call, filepath.Join(r.dir, "n1"))
		r.counts[kind]++
		this := kind
		this.nth = r.counts[kind]
		r.sites = append(r.sites, this)
		strikes = this.String() == r.at
	}
	r.struck = r.struck || strikes
	switch {
	case r.fault.full:
		return r.struck && r.files.needsRoom(call)
	case r.fault.lasting:
		return r.struck && ofVictim && r.fault.canFail(call.stores)
	}
	return strikes
}

// announce tells the parent that a child's trial enters a phase.
func announce(dir, phase string) { syscall.Stat(filepath.Join(dir, phase), new(syscall.Stat_t)) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
