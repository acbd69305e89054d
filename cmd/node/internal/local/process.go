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

// process is a node or the agent. It outlives the command that starts it, and later commands find it by its pid file.
type process struct {
	settings
	number int    // its client port less the base: 0 for the agent
	name   string // of its files
	title  string // in messages
	args   []string
	env    []string    // beside the harmless variables
	child  *os.Process // if this command has started it

	// isOwn recognizes its command line, because the system may have given the pid to another process since. A start time
	// would not do: it changes when the clock is set.
	isOwn func(commandLine string) bool
}

func (s settings) poll(check func() error) error {
	return retry.Poll(context.Background(), s.patience, check)
}

func (p *process) file(suffix string) string { return filepath.Join(p.dir, p.name+suffix) }

// find returns 0 and "" unless the process runs.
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

// start checks all ports before it launches anything, because the answers of a port's owner would pass for those of the process.
func start(processes ...*process) error {
	for _, p := range processes {
		if p.isRunning() {
			return fmt.Errorf("%s runs already", p.title)
		}
		if err := checkPorts(strings.Join(p.args, " ")); err != nil {
			return fmt.Errorf("start %s: %w; to use other ports, run %s down, and then up with another HOLDFAST_BASE", p.title, err, invocation())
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
	log, err := os.OpenFile(p.file(".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o666)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(p.program, p.args...)
	cmd.Env = slices.Concat(inherited(harmless), inherited(tuning), p.env)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // neither Ctrl-C nor the end of the terminal reaches it
	if err := cmd.Start(); err != nil {
		return err
	}
	p.child = cmd.Process
	return os.WriteFile(p.file(".pid"), fmt.Appendln(nil, p.child.Pid), 0o666)
}

// lastWords shows the end of the log of a process that has ended, and returns a final error.
func (p *process) lastWords() error {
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

// end waits for the ports too, because a dying process loses its command line first and its sockets last.
func (p *process) end(signal syscall.Signal) error {
	_, commandLine := p.find()
	if err := p.signal(signal); err != nil {
		return err
	}
	p.resume() // a frozen process would not act on SIGTERM
	return p.poll(func() error {
		if p.isRunning() {
			return fmt.Errorf("%s does not end", p.title)
		}
		return checkPorts(commandLine)
	})
}

// pause waits for the signal's effect, because a process that waits for the disk stops only after that.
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
