package local

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"holdfast/cmd/node/internal/retry"
)

// process is a local node or the local agent. It outlives the command that starts it, and later commands find it by its
// pid file.
type process struct {
	settings
	number int    // the client port minus the base port: 1 to 3 for a node, 0 for the agent
	name   string // base name of the pid and log files, such as "n1"
	title  string // the name of the process in messages, such as "node 1"
	args   []string
	env    []string    // environment variables in addition to the inherited ones
	child  *os.Process // set only if the current command has started the process

	// isOwn reports whether a command line is this process's. It guards against the reuse of the recorded pid by
	// another process. Comparing start times would not work, because they change when the clock is set.
	isOwn func(commandLine string) bool
}

func (s settings) poll(check func() error) error {
	return retry.Poll(context.Background(), s.timeout, check)
}

func (p *process) file(suffix string) string { return filepath.Join(p.dir, p.name+suffix) }

// find returns the pid and command line of the process, or 0 and "" if it is not running.
func (p *process) find() (pid int, commandLine string) {
	text, _ := os.ReadFile(p.file(".pid"))
	pid, _ = strconv.Atoi(strings.TrimSpace(string(text)))
	if pid > 0 {
		commandLine = inspect(pid).commandLine
	}
	if !p.isOwn(commandLine) {
		return 0, ""
	}
	return pid, commandLine
}

func (p *process) pid() (int, error) {
	if pid, _ := p.find(); pid != 0 {
		return pid, nil
	}
	return 0, fmt.Errorf("%s does not run in %s", p.title, p.dir)
}

func (p *process) isRunning() bool {
	_, err := p.pid()
	return err == nil
}

// start launches processes, but first checks that all their ports are free. Answers from another owner of a port would
// otherwise be mistaken for those of the new process.
func start(processes ...*process) error {
	for _, p := range processes {
		if p.isRunning() {
			return fmt.Errorf("%s runs already", p.title)
		}
		if err := checkPorts(strings.Join(p.args, " ")); err != nil {
			return fmt.Errorf("start %s: %w; lsof -i :PORT finds its process, which may be a node whose directory was deleted; "+
				"to use other ports, run %s down, and then up with another HOLDFAST_BASE", p.title, err, invocation())
		}
	}
	for _, p := range processes {
		if err := p.launch(); err != nil {
			return fmt.Errorf("start %s: %w", p.title, err)
		}
	}
	return nil
}

func (p *process) launch() error {
	log, err := os.OpenFile(p.file(".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(p.binary, p.args...)
	cmd.Env = slices.Concat(inherited(harmless), inherited(tuning), p.env, []string{localUsersVariable()})
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // A new session shields the process from Ctrl-C and from the terminal's hangup.
	if err := cmd.Start(); err != nil {
		return err
	}
	p.child = cmd.Process
	return os.WriteFile(p.file(".pid"), fmt.Appendln(nil, p.child.Pid), 0o600)
}

// reportExit prints the last log lines of a process that has exited, and returns a retry.Final error that says so.
func (p *process) reportExit() error {
	const shownLines = 3
	text, _ := os.ReadFile(p.file(".log"))
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	tail := strings.Join(lines[max(0, len(lines)-shownLines):], "\n")
	fmt.Fprintln(os.Stderr, tail)
	return retry.Final(fmt.Errorf("%s has ended; its log is %s", p.title, p.file(".log")))
}

func (p *process) signal(signal syscall.Signal) error {
	pid, err := p.pid()
	if err != nil {
		return err
	}
	if err := syscall.Kill(pid, signal); err != nil {
		return fmt.Errorf("signal %s: %w", p.title, err)
	}
	return nil
}

func (p *process) resume() error { return p.signal(syscall.SIGCONT) }
func (p *process) stop() error   { return p.end(syscall.SIGTERM) }
func (p *process) kill() error   { return p.end(syscall.SIGKILL) }

// end sends a signal and waits until the process has exited and its ports are free. The ports need their own check,
// because a dying process loses its command line first and its sockets last.
func (p *process) end(signal syscall.Signal) error {
	_, commandLine := p.find()
	if err := p.signal(signal); err != nil {
		return err
	}
	p.resume() // send SIGCONT too, because a frozen process would not act on SIGTERM
	return p.poll(func() error {
		if p.isRunning() {
			return fmt.Errorf("%s does not end", p.title)
		}
		return checkPorts(commandLine)
	})
}

// pause freezes the process with SIGSTOP and waits until it has stopped. A process that is blocked on disk I/O stops
// only when that I/O completes.
func (p *process) pause() error {
	if err := p.signal(syscall.SIGSTOP); err != nil {
		return err
	}
	return p.poll(func() error {
		pid, err := p.pid()
		if err != nil {
			return retry.Final(err)
		}
		if inspect(pid).state != stopped {
			return fmt.Errorf("%s does not stop", p.title)
		}
		return nil
	})
}

var portFlag = regexp.MustCompile(` --(?:listen|http|bus) (127\.0\.0\.1:(\d+))`)

// checkPorts fails if one of the ports on a command line is in use.
func checkPorts(commandLine string) error {
	for _, flag := range portFlag.FindAllStringSubmatch(commandLine, -1) {
		l, err := net.Listen("tcp", flag[1])
		if err == nil {
			l.Close()
		} else if errors.Is(err, syscall.EADDRINUSE) {
			return err
		}
	}
	return nil
}
