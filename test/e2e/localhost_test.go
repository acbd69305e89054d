package e2e

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

func skipWithoutIPv6(t *testing.T) {
	l, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		t.Skip("this host has no ::1:", err)
	}
	l.Close()
}

func overIPv6(address string) string { return strings.Replace(address, "127.0.0.1", "[::1]", 1) }

// wantSameOverIPv6 checks that a server answers commands alike at both loopback addresses.
func wantSameOverIPv6(t *testing.T, address string, commands ...string) {
	t.Helper()
	ask := func(address, command string) string {
		c, err := harness.Dial(address)
		must(t, err)
		defer c.Close()
		return fmt.Sprint(suite.Do(t, c, strings.Fields(command)...))
	}
	for _, command := range commands {
		if got, want := ask(overIPv6(address), command), ask(address, command); got != want {
			t.Errorf("%s at %s: got %s, want %s", command, overIPv6(address), got, want)
		}
	}
}

const askForMaster = "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"

func TestLocalhostOverIPv6(t *testing.T) {
	t.Parallel()
	skipWithoutIPv6(t)
	s := startService(t)
	s.restart("CLUSTER_MODE=emulated")
	wantSameOverIPv6(t, s.node.Addr, "SET k 1", askForMaster, "CONFIG GET bind")
	wantSameOverIPv6(t, s.Addr, "SET k 1", askForMaster, "CLUSTER SLOTS", "CLUSTER MYID")
	wantSameOverIPv6(t, s.sentinel, askForMaster)
	for _, url := range []string{s.node.HTTP + "/healthz", s.node.HTTP + "/api/v1/cluster", s.HTTP + "/healthz"} {
		_, err := suite.Fetch("http://"+overIPv6(url), http.StatusOK)
		must(t, err)
	}
}

func TestAgentRestartKeepsIPv6Loopback(t *testing.T) {
	t.Parallel()
	skipWithoutIPv6(t)
	s := startService(t)
	address := overIPv6(s.Addr)
	passed := s.dial(address, "CLIENT SETNAME kept")
	must(t, s.Stop())
	waiting := s.dial(address)
	s.start()
	s.want(passed, "CLIENT GETNAME", "kept")
	s.want(waiting, "PING", "PONG")

	s.restart("LISTEN=" + s.free)
	s.want(passed, "PING", "closed")
	s.wantRefused(address)
	s.dial(overIPv6(s.free), "PING")
}
