package local

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"holdfast/cmd/node/internal/retry"
)

// process is a node or the agent. It outlives the command that starts it, and later commands find it by its pid file.
type process struct {
	settings
	name    string // of its files
	title   string // in messages
	args    []string
	env     []string // beside that of this process
	listens []string

	// isOwn recognizes its command line, because the system may have given the pid to another process since. A start time
	// would not do: it changes when the clock is set.
	isOwn func(commandLine string) bool
}

var (
	errNotRunning = errors.New("does not run")
	errRunning    = errors.New("runs already")
)

func (s settings) poll(check func() error) error {
	return retry.Poll(context.Background(), s.patience, check)
}

func (p *process) file(suffix string) string { return filepath.Join(p.dir, p.name+suffix) }

func (p *process) pid() (int, error) {
	text, _ := os.ReadFile(p.file(".pid"))
	pid, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	if pid <= 0 || !p.isOwn(inspect(pid).commandLine) {
		return 0, fmt.Errorf("%s %w", p.title, errNotRunning)
	}
	return pid, nil
}

func (p *process) isRunning() bool {
	_, err := p.pid()
	return err == nil
}

func (p *process) start() error {
	if err := os.MkdirAll(p.dir, 0o777); err != nil {
		return err
	}
	lock, err := os.Open(p.dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	// Of two commands at once, the loser would overwrite the pid file. Not every file system has locks, so an error is ignored.
	syscall.Flock(int(lock.Fd()), syscall.LOCK_EX)
	if p.isRunning() {
		return fmt.Errorf("%s %w", p.title, errRunning)
	}
	isBlocked := slices.ContainsFunc(p.listens, isTaken)
	if err := p.launch(); err != nil {
		return fmt.Errorf("start %s: %w", p.title, err)
	}
	if isBlocked && p.awaitEnd() == nil { // until it gives up, the answers of the port's owner would pass for its own
		return p.lastWords()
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
	cmd.Env = append(os.Environ(), p.env...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // neither Ctrl-C nor the end of the terminal reaches it
	if err := cmd.Start(); err != nil {
		return err
	}
	go cmd.Wait()
	err = os.WriteFile(p.file(".pid"), fmt.Appendln(nil, cmd.Process.Pid), 0o666)
	if err != nil {
		cmd.Process.Kill() // nobody could find it again
	}
	return err
}

// lastWords shows the end of the log of a process that has ended, and returns a final error.
func (p *process) lastWords() error {
	const shownLines = 3
	text, _ := os.ReadFile(p.file(".log"))
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	tail := strings.Join(lines[max(0, len(lines)-shownLines):], "\n")
	fmt.Fprintln(os.Stderr, tail)
	if strings.Contains(lines[len(lines)-1], syscall.EADDRINUSE.Error()) {
		return retry.Final(fmt.Errorf("%s has ended; to use other ports, set HOLDFAST_BASE: see holdfast local --help", p.title))
	}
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
	if err := p.signal(signal); err != nil {
		return err
	}
	if err := p.awaitEnd(); err != nil {
		return err
	}
	return p.poll(func() error {
		if i := slices.IndexFunc(p.listens, isTaken); i >= 0 {
			return fmt.Errorf("%s of %s is still in use", p.listens[i], p.title)
		}
		return nil
	})
}

func (p *process) awaitEnd() error {
	p.resume() // a frozen process would not act on SIGTERM
	return p.poll(func() error {
		if p.isRunning() {
			return fmt.Errorf("%s does not end", p.title)
		}
		return nil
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

func isTaken(address string) bool {
	l, err := net.Listen("tcp", address)
	if err == nil {
		l.Close()
	}
	return errors.Is(err, syscall.EADDRINUSE)
}
