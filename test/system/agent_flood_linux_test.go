//go:build long

package system

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/host"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// An agent in a container of 128 MiB outlives floods from 200 connections, and serves another client meanwhile.
func TestFloodedAgentFitsContainer(t *testing.T) {
	group, err := host.NewMemoryGroup(128 << 20)
	need.Met(t, "root and cgroups", err)
	t.Cleanup(func() { // after the cluster has ended
		if err := group.Close(); err != nil {
			t.Error(err)
		}
	})
	dir := t.TempDir()
	start := filepath.Join(dir, "start")
	script := fmt.Sprintf("#!/bin/sh\necho $$ > %s/cgroup.procs\nexec %s \"$@\"\n", group.Dir, suite.Binary)
	if err := os.WriteFile(start, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	suite.EndsWith(t, c)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	agent, err := c.StartAgentOf(start, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer agent.Kill()
	if _, err := agent.Do("SETRANGE", "long", "50000", "x"); err != nil {
		t.Fatal(err)
	}
	for name, words := range map[string][]string{
		"sessions":     {"SET", "k", strings.Repeat("v", 300)},
		"large values": {"SET", "k", strings.Repeat("v", 1<<20)},
		"long replies": {"GET", "long"},
		"scripts":      {"EVAL", "for i = 1, 100000 do end return redis.call('INCR', 'n')", "0"},
	} {
		t.Run(name, func(t *testing.T) {
			flood(t, agent.Addr, harness.AppendCommand(nil, words...))
			for range 20 {
				time.Sleep(200 * time.Millisecond)
				if _, err := agent.Do("INCR", "modest"); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// flood repeats a command on 200 connections, and resets them at the end of the test.
func flood(t *testing.T, address string, command []byte) {
	chunk := bytes.Repeat(command, 1+64<<10/len(command))
	for range 200 {
		nc, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		nc.(*net.TCPConn).SetLinger(0)
		t.Cleanup(func() { nc.Close() })
		go io.Copy(io.Discard, nc)
		go func() {
			for err == nil {
				_, err = nc.Write(chunk)
			}
		}()
	}
}
