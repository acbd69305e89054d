package main

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"holdfast/test/kit/harness"
)

// measureConnections prints the private resident memory of each kind of server with many idle connections, each of which has read
// and saved a session of 1 kB.
func measureConnections(s *servers, binary, dir string, o options, out io.Writer) error {
	targets := []target{inMemory, leaderAgent, leader}
	if o.before != "" {
		targets = append(targets, beforeLeaderAgent, before)
	}
	targets = slices.DeleteFunc(targets, func(t target) bool { return !o.selects(string(t)) })
	if len(targets) == 0 {
		return errNothingToRun
	}
	err := s.startClusters(binary, dir, o)
	if err != nil {
		return err
	}
	s.redis[inMemory], err = harness.StartRedis(filepath.Join(dir, "memory"))
	if err != nil {
		return err
	}
	rows := [][]string{{fmt.Sprintf("Private MiB with %d idle connections", o.connections), "Without them", "After a second", "After " + o.calm.String()}}
	for _, t := range targets {
		cells, err := s.memoryWithConnections(t, o)
		if err != nil {
			return fmt.Errorf("%s: %w", t, err)
		}
		rows = append(rows, append([]string{t.String()}, cells...))
	}
	fmt.Fprintf(out, "%s\nClients of a node use TLS. Machine: %s.\n", markdown(rows), harness.Machine())
	return nil
}

func (s *servers) memoryWithConnections(t target, o options) (cells []string, err error) {
	server, err := s.agent(t)
	if err == nil && server == nil {
		server, _, err = s.nodes(t)
	}
	if err != nil {
		return nil, err
	}
	measure := func(after time.Duration) error {
		time.Sleep(after)
		kilobytes, err := privateMemory(server)
		cells = append(cells, fmt.Sprint(kilobytes>>10))
		return err
	}
	err = measure(0)
	if err != nil {
		return nil, err
	}
	for range o.connections {
		conn, err := useConnection(server.Addr, t.current() == leader)
		if err != nil {
			return nil, err
		}
		defer conn.Close()
	}
	err = errors.Join(measure(min(time.Second, o.calm)), measure(o.calm-time.Second))
	return cells, err
}

// privateMemory returns the resident kilobytes of a process, without its program's file.
func privateMemory(server *harness.Node) (kilobytes int, err error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", server.PID()))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	_, err = fmt.Sscan(rest, &kilobytes)
	return kilobytes, err
}

// useConnection returns a new connection that has read and saved a session.
func useConnection(addr string, secure bool) (net.Conn, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	if secure {
		conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true}) // the benchmark has started this server itself
	}
	c := harness.NewConn(conn)
	_, readErr := c.Do("GET", "session")
	_, saveErr := c.Do("SETEX", "session", ttlSeconds, strings.Repeat("x", 1000))
	err = errors.Join(readErr, saveErr)
	if err != nil {
		conn.Close()
	}
	return conn, err
}
