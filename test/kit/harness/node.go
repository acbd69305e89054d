package harness

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"holdfast/internal/infotext"
	"holdfast/test/kit/wait"
)

// Node is one process of a cluster. It can end and start again with the same data.
type Node struct {
	Name  string   // its --id
	Addr  string   // for clients
	HTTP  string   // for /healthz and /readyz
	Bus   string   // for the other nodes
	Dir   string   // for data
	Flags []string // all flags of the process
	Env   []string // variables of the process, as NAME=value

	Password string // of clients, if --requirepass is among the flags

	host   Host
	binary string
	log    string
	store  *descriptorStore // nil without KeepDescriptors

	mu      sync.Mutex
	process *process
}

func (n *Node) String() string { return n.Name }

// process is one life of a node.
type process struct {
	cmd   *exec.Cmd
	done  chan struct{} // closed when it has ended; then cmd.ProcessState is set
	start int64         // length of the log when it started
	asked atomic.Bool   // Kill or Stop has been called
}

// stopTimeout is how long a node may take to end after SIGTERM.
const stopTimeout = time.Minute

// NewProcess describes a process of another program that serves clients at an address, so that it
// can be broken like a node. It logs into dir, which has to exist.
func NewProcess(name, addr, dir, binary string, flags ...string) *Node {
	return &Node{Name: name, Addr: addr, Dir: dir, Flags: flags, binary: binary, log: filepath.Join(dir, "log")}
}

// SetBinary sets the binary that the next Start runs.
func (n *Node) SetBinary(binary string) { n.binary = binary }

// Start starts the process and returns at once.
func (n *Node) Start() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.process != nil && !n.process.ended() {
		return fmt.Errorf("%s runs already", n.Name)
	}
	log, err := os.OpenFile(n.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	info, err := log.Stat()
	if err != nil {
		return err
	}
	cmd := exec.Command(n.binary, n.Flags...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = append(Environment(), n.Env...)
	if n.store != nil {
		if err := n.store.prepare(cmd); err != nil {
			return err
		}
	}
	// The node ends with this process, however that ends.
	cmd.SysProcAttr = EndWith(syscall.SIGKILL)
	if err := n.host.enter(cmd.Start); err != nil {
		return err
	}
	p := &process{cmd: cmd, done: make(chan struct{}), start: info.Size()}
	go func() {
		cmd.Wait()
		close(p.done)
	}()
	n.process = p
	return nil
}

// Environment returns the environment of this process without settings of nodes. They would change
// what is tested.
func Environment() []string {
	var env []string
	for _, entry := range os.Environ() {
		if !strings.HasPrefix(entry, "HOLDFAST_") {
			env = append(env, entry)
		}
	}
	return env
}

func (p *process) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

func (n *Node) current() (*process, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.process == nil || n.process.ended() {
		return nil, fmt.Errorf("%s does not run", n.Name)
	}
	return n.process, nil
}

// Running reports whether the process lives. It may be paused.
func (n *Node) Running() bool {
	_, err := n.current()
	return err == nil
}

// Crashed reports whether the process has ended although nobody called Kill or Stop.
func (n *Node) Crashed() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.process != nil && n.process.ended() && !n.process.asked.Load()
}

// PID returns the process's id, or 0 if it does not run.
func (n *Node) PID() int {
	p, err := n.current()
	if err != nil {
		return 0
	}
	return p.cmd.Process.Pid
}

// Signal sends a signal and returns at once.
func (n *Node) Signal(signal syscall.Signal) error {
	p, err := n.current()
	if err != nil {
		return err
	}
	return p.cmd.Process.Signal(signal)
}

// Kill sends SIGKILL and returns when the process is gone.
func (n *Node) Kill() error {
	p, err := n.current()
	if err != nil {
		return err
	}
	p.asked.Store(true)
	if err := p.cmd.Process.Kill(); err != nil {
		return err
	}
	<-p.done
	return nil
}

// Stop sends SIGTERM and returns when the process has ended. An exit status other than 0 is an
// error. A process that has only just started may end by the signal itself, because it catches the
// signal before it logs or writes anything.
func (n *Node) Stop() error {
	p, err := n.current()
	if err != nil {
		return err
	}
	p.asked.Store(true)
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	status, err := n.Wait(stopTimeout)
	if err != nil || status == 0 {
		return err
	}
	log, err := os.Stat(n.log)
	if err != nil {
		return err
	}
	how := p.cmd.ProcessState.Sys().(syscall.WaitStatus)
	if how.Signaled() && how.Signal() == syscall.SIGTERM && log.Size() == p.start {
		return nil
	}
	return fmt.Errorf("%s ended with status %d after SIGTERM", n.Name, status)
}

// Wait returns the process's exit status once it has ended.
func (n *Node) Wait(timeout time.Duration) (status int, err error) {
	n.mu.Lock()
	p := n.process
	n.mu.Unlock()
	if p == nil {
		return 0, fmt.Errorf("%s was never started", n.Name)
	}
	select {
	case <-p.done:
		return p.cmd.ProcessState.ExitCode(), nil
	case <-time.After(timeout):
		return 0, fmt.Errorf("%s still runs after %v", n.Name, timeout)
	}
}

// Pause sends SIGSTOP and returns when the process has stopped.
func (n *Node) Pause() error {
	if err := n.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	return wait.Within(wait.Timeout, func() error {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.PID()))
		if err != nil {
			return wait.GiveUp(err)
		}
		if _, after, ok := bytes.Cut(stat, []byte(") ")); !ok || after[0] != 'T' {
			return fmt.Errorf("%s does not stop", n.Name)
		}
		return nil
	})
}

// Resume ends Pause.
func (n *Node) Resume() error { return n.Signal(syscall.SIGCONT) }

// Wipe empties the disk of a node. The node must not run.
func (n *Node) Wipe() error {
	if n.Running() {
		return fmt.Errorf("%s runs", n.Name)
	}
	return n.host.enter(func() error { return os.RemoveAll(n.Dir) })
}

// Dial opens a connection to the node. It sends the node's password if there is one.
func (n *Node) Dial() (*Conn, error) {
	c, err := dial(n.host, n.Addr)
	if err != nil || n.Password == "" {
		return c, err
	}
	if _, err := c.Do("AUTH", n.Password); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Do runs one command on a new connection.
func (n *Node) Do(args ...string) (any, error) {
	c, err := n.Dial()
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.Do(args...)
}

// Info returns the node's INFO as a map.
func (n *Node) Info(sections ...string) (map[string]string, error) {
	reply, err := n.Do(append([]string{"INFO"}, sections...)...)
	if err != nil {
		return nil, err
	}
	return infotext.Fields(reply.(string)), nil
}

// Index returns one of the indexes in INFO raft.
func (n *Node) Index(name string) (uint64, error) {
	info, err := n.Info("raft")
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(info[name], 10, 64)
}

// Ready returns nil if /readyz answers 200. Otherwise the error says why not.
func (n *Node) Ready() error {
	client := http.Client{Timeout: wait.Timeout, Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(_ context.Context, _, addr string) (net.Conn, error) {
		return n.host.dial(addr)
	}}}
	response, err := client.Get("http://" + n.HTTP + "/readyz")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, 4096))
	if err == nil && response.StatusCode != http.StatusOK {
		err = errors.New(strings.TrimSpace(string(body)))
	}
	return err
}

// WaitReady waits until the node is ready. An error says why it is not.
func (n *Node) WaitReady(timeout time.Duration) error {
	return wait.Within(timeout, func() error {
		err := n.Ready()
		switch {
		case err == nil:
			return nil
		case !n.Running():
			return wait.GiveUp(fmt.Errorf("%s has ended:\n%s", n.Name, n.Log()))
		}
		return fmt.Errorf("%s is not ready after %v: %w", n.Name, timeout, err)
	})
}

// RSS returns the resident memory of the process in bytes.
func (n *Node) RSS() (int64, error) { return RSS(n.PID()) }

// RSS returns the resident memory of a process in bytes.
func RSS(pid int) (int64, error) { return statusBytes(pid, "VmRSS:") }

// TakePeakRSS returns the most bytes that the process has had resident since its start, or since the last call.
func (n *Node) TakePeakRSS() (int64, error) {
	peak, err := statusBytes(n.PID(), "VmHWM:")
	if err != nil {
		return 0, err
	}
	const resetPeak = "5"
	return peak, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", n.PID()), []byte(resetPeak), 0)
}

// statusBytes returns a size from the status file of a process.
func statusBytes(pid int, name string) (int64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(status)) {
		if rest, ok := strings.CutPrefix(line, name); ok {
			kb, err := strconv.ParseInt(strings.Fields(rest)[0], 10, 64)
			return kb << 10, err
		}
	}
	return 0, fmt.Errorf("process %d has no %s", pid, name)
}

// Log returns all that the node has logged since it was first started.
func (n *Node) Log() string {
	log, err := os.ReadFile(n.log)
	if err != nil {
		return err.Error()
	}
	return string(log)
}

// With returns a node for the same place that has some other flags, and its own log.
func (n *Node) With(flags ...string) *Node {
	other := &Node{Name: n.Name, Addr: n.Addr, host: n.host, HTTP: n.HTTP, Bus: n.Bus, Dir: n.Dir, Password: n.Password, binary: n.binary, log: n.log + ".other"}
	other.Flags = append(slices.Clone(n.Flags), flags...)
	for i := 0; i+1 < len(flags); i += 2 { // no flag may be given twice
		at := slices.Index(other.Flags, flags[i])
		if at < len(n.Flags) {
			other.Flags = slices.Delete(other.Flags, at, at+2)
		}
	}
	return other
}

// Snapshots returns the paths of the node's snapshots, oldest first. They are RDB files.
func (n *Node) Snapshots() []string {
	files, _ := filepath.Glob(filepath.Join(n.Dir, "raft", "snapshots", "*[0-9]", "state.bin")) // not those in *.tmp
	written := func(file string) time.Time {
		info, err := os.Stat(file)
		if err != nil {
			return time.Time{}
		}
		return info.ModTime()
	}
	// The names do not sort by age: they begin with the term and the index, without leading zeros.
	slices.SortFunc(files, func(a, b string) int { return written(a).Compare(written(b)) })
	return files
}
