package failover

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"holdfast/cmd/node/internal/retry"
	"holdfast/internal/drill"
	"holdfast/internal/lan"
)

// ownNode is a node that the drill runs as a child process. It can be stopped, and restarted with its data.
type ownNode struct {
	server
	dir   string // the cluster's directory, which holds each node's data and log file
	args  []string
	place *lan.Place // the node's network namespace; nil if the node runs on loopback

	process *os.Process
	ended   chan struct{}
}

func (n *ownNode) logFile() string { return filepath.Join(n.dir, n.id+".log") }

func (n *ownNode) start() error {
	binary, err := os.Executable()
	if err != nil {
		return err
	}
	log, err := os.OpenFile(n.logFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(binary, n.args...)
	cmd.Env = []string{} // empty: variables of systemd or Kubernetes would make the child act as the host's real node
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = childAttributes()
	if n.place != nil {
		err = n.place.Enter(cmd.Start)
	} else {
		err = cmd.Start()
	}
	if err != nil {
		return fmt.Errorf("start %s: %w", n.id, err)
	}
	ended := make(chan struct{})
	go func() {
		cmd.Wait()
		close(ended)
	}()
	n.process, n.ended = cmd.Process, ended
	return nil
}

// awaitReady waits until the node answers a read, which it does only once it has caught up with a leader.
func (n *ownNode) awaitReady(ctx context.Context) error {
	return retry.Poll(ctx, drill.HangTimeout, func() error {
		select {
		case <-n.ended:
			log, _ := os.ReadFile(n.logFile())
			log = bytes.TrimSpace(log)
			return retry.Final(fmt.Errorf("%s has exited: %s", n.id, log[bytes.LastIndexByte(log, '\n')+1:]))
		default:
		}
		_, err := n.do("GET", "ready")
		switch {
		case err == nil:
			return nil
		case strings.HasPrefix(err.Error(), "NOAUTH"):
			return retry.Final(errors.New("the drill's own nodes must not require a login: unset HOLDFAST_FLAGS"))
		}
		return fmt.Errorf("%s is not ready: %w", n.id, err)
	})
}

func (n *ownNode) kill() error   { return n.end(syscall.SIGKILL) }
func (n *ownNode) stop() error   { return n.end(syscall.SIGTERM) }
func (n *ownNode) pause() error  { return n.process.Signal(syscall.SIGSTOP) }
func (n *ownNode) resume() error { return n.process.Signal(syscall.SIGCONT) }
func (n *ownNode) cut() error    { return n.place.Cut(true) }
func (n *ownNode) rejoin() error { return n.place.Cut(false) }

func (n *ownNode) takeOver() error {
	_, err := n.do("CLUSTER", "FAILOVER")
	return err
}

func (n *ownNode) end(signal syscall.Signal) error {
	if err := n.process.Signal(signal); err != nil {
		return fmt.Errorf("end %s: %w", n.id, err)
	}
	select {
	case <-n.ended:
		return nil
	case <-time.After(drill.HangTimeout):
		return fmt.Errorf("%s does not exit", n.id)
	}
}
