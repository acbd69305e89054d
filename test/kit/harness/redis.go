package harness

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"holdfast/test/kit/wait"
)

// StartRedis starts a redis-server on a free port, to compare with, and returns when it serves
// clients. The Node has no HTTP and no Bus.
func StartRedis(dir string, flags ...string) (*Node, error) {
	binary, err := exec.LookPath("redis-server")
	if err != nil {
		return nil, fmt.Errorf("redis-server is needed to compare with: %w", err)
	}
	return StartRedisOf(binary, dir, flags...)
}

// StartRedisOf is like StartRedis with another binary.
func StartRedisOf(binary, dir string, flags ...string) (n *Node, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	for range 10 {
		n, err = startRedis(binary, dir, flags)
		if err == nil || !strings.Contains(err.Error(), "Address already in use") {
			break
		} // another process got the port before redis-server listened on it
	}
	return n, err
}

func startRedis(binary, dir string, flags []string) (*Node, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	addr := l.Addr().String()
	l.Close()
	_, port, _ := strings.Cut(addr, ":")
	n := &Node{Name: "redis", Addr: addr, Dir: dir, binary: binary, log: filepath.Join(dir, "log")}
	n.Flags = append([]string{"--port", port, "--bind", "127.0.0.1", "--dir", dir, "--save", ""}, flags...)
	if err := errors.Join(os.RemoveAll(n.log), n.Start()); err != nil {
		return nil, err
	}
	if err := n.WaitServing(time.Minute); err != nil {
		n.Kill()
		return nil, err
	}
	return n, nil
}

// WaitServing waits until the server answers PING. While redis-server loads a file, it refuses it.
func (n *Node) WaitServing(timeout time.Duration) error {
	return wait.Within(timeout, func() error {
		reply, err := n.Do("PING")
		if refusal, ok := err.(Error); reply == "PONG" || ok && strings.HasPrefix(string(refusal), "NOAUTH") {
			return nil
		}
		if !n.Running() {
			return wait.GiveUp(fmt.Errorf("%s has ended:\n%s", n.Name, n.Log()))
		}
		return fmt.Errorf("%s does not serve:\n%s", n.Name, n.Log())
	})
}
