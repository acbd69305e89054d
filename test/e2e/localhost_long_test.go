//go:build long

package e2e

import (
	"net"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
)

// The check and the start warn of another server at ::1, and the check does not take the running node for one.
func TestAnotherServerAtIPv6Loopback(t *testing.T) {
	t.Parallel()
	skipWithoutIPv6(t)
	const warning = "in use at ::1"
	s := newSite(t, 1)
	n := s.Nodes[0]
	check := "check --config " + s.fileOf(n)
	other, err := net.Listen("tcp", overIPv6(n.Addr))
	must(t, err)
	defer other.Close()
	must(t, s.Start())
	suite.WaitLog(t, n, warning)
	wantPrinted(t, true, check, warning)

	other.Close()
	must(t, n.Stop())
	must(t, s.Start())
	if out, ok := printed(t, strings.Fields(check)...); !ok || strings.Contains(out, warning) {
		t.Errorf("the check of a running node says %s", out)
	}
}
