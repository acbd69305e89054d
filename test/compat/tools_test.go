//go:build long

package compat

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// Real tools that depend on INFO and CLIENT LIST work through agents.
func TestTools(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	agents := []*harness.Node{suite.StartAgent(t, c, 1), suite.StartAgent(t, c, 2)}
	run := func(t *testing.T, want, interpreter, program string, args ...string) {
		command := exec.CommandContext(t.Context(), interpreter, append([]string{filepath.Join(suite.ClientsDir(), "tools", program)}, args...)...)
		var problems strings.Builder
		command.Stderr = &problems
		if out, err := command.Output(); err != nil || string(out) != want {
			t.Errorf("got %q, want %q; %v\n%s", out, want, err, problems.String())
		}
	}
	t.Run("BullMQ lists its workers", func(t *testing.T) {
		need.NodeModules(t, suite.ClientsDir())
		run(t, strings.Repeat("w0 w1 w2\n", 3), "node", "workers.js", agents[0].Addr, agents[1].Addr, c.Nodes[0].Addr)
	})
	t.Run("Symfony's tag-aware cache", func(t *testing.T) {
		need.Success(t, "php", "-r", "require 'Symfony/Component/Cache/autoload.php'; new Redis;")
		run(t, "[\"red\",\"green\"]\n[null,\"green\"]\n", "php", "symfony.php", agents[0].Addr)
	})
	t.Run("HAProxy's check", func(t *testing.T) {
		await := startHAProxy(t, append(slices.Clone(c.Nodes), agents[0]))
		await("n1:UP n2:UP n3:UP agent1:UP")
		c.Nodes[0].Kill()
		await("n1:DOWN n2:UP n3:UP agent1:UP")
		c.Nodes[1].Kill()
		await("n1:DOWN n2:DOWN n3:DOWN agent1:DOWN")
		if reply := suite.MustDo(t, c.Nodes[2], "PING"); reply != "PONG" {
			t.Errorf("PING without a majority: %v", reply)
		}
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		await("n1:UP n2:UP n3:UP agent1:UP")
	})
}

// startHAProxy starts a balancer with the backend in docs/guide/connect.md. await waits until its checks have some results.
func startHAProxy(t *testing.T, servers []*harness.Node) (await func(want string)) {
	binary, _ := exec.LookPath("haproxy")
	binary = cmp.Or(binary, "/usr/sbin/haproxy")
	need.Programs(t, binary)
	page, err := os.ReadFile(filepath.Join(harness.Root(), "docs", "guide", "connect.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, backend, _ := strings.Cut(string(page), "```haproxy\n")
	backend, _, _ = strings.Cut(backend, "    server ")
	dir, err := os.MkdirTemp("", "haproxy") // the path of a socket must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	config := fmt.Sprintf("global\n stats socket %[1]s/stats\n maxconn 100\ndefaults\n timeout connect 10s\n timeout client 1m\n timeout server 1m\n"+
		" timeout check 2s\nfrontend clients\n bind %[1]s/clients\n default_backend holdfast\n%s", dir, backend)
	for _, server := range servers {
		config += fmt.Sprintf("    server %s %s check inter 200ms rise 1 fall 1\n", server.Name, server.Addr)
	}
	if err := os.WriteFile(filepath.Join(dir, "config"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	command := exec.CommandContext(t.Context(), binary, "-db", "-f", filepath.Join(dir, "config"))
	var out strings.Builder
	command.Stdout, command.Stderr, command.SysProcAttr = &out, &out, harness.EndWith(syscall.SIGKILL)
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if command.Wait(); t.Failed() {
			t.Log(out.String())
		}
	})
	return func(want string) {
		t.Helper()
		wait.For(t, func() error {
			got, err := checkResults(filepath.Join(dir, "stats"))
			if got != want {
				return fmt.Errorf("HAProxy has %q, want %q; %v", got, want, err)
			}
			return nil
		})
	}
}

// checkResults returns the state of each server that HAProxy has checked.
func checkResults(socket string) (string, error) {
	conn, err := net.Dial("unix", socket)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(10 * time.Second)) // the caller polls
	fmt.Fprintln(conn, "show stat -1 4 -1")
	rows, err := csv.NewReader(conn).ReadAll()
	if err != nil || len(rows) == 0 {
		return "", err
	}
	var results []string
	for _, row := range rows[1:] {
		column := func(name string) string { return row[slices.Index(rows[0], name)] }
		if column("status") == "DOWN" || strings.HasSuffix(column("check_status"), "L7OK") { // a server begins as UP
			results = append(results, column("svname")+":"+column("status"))
		}
	}
	return strings.Join(results, " "), nil
}
