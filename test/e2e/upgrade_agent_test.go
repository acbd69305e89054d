//go:build long

package e2e

import (
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// Connections at 127.0.0.1 pass to an agent of 0.4.0 and back. That release lacks ::1, and must not leave its clients waiting there.
func TestAgentRestartWithRelease040(t *testing.T) {
	t.Parallel()
	skipWithoutIPv6(t)
	release := suite.Release(t, harness.Format6Release)
	s := startService(t)
	ipv4, ipv6 := s.dial(s.Addr, "CLIENT SETNAME kept"), s.dial(overIPv6(s.Addr), "PING")
	s.SetBinary(release)
	s.restart()
	s.want(ipv4, "CLIENT GETNAME", "kept")
	s.want(ipv6, "PING", "closed")
	s.wantRefused(overIPv6(s.Addr))
	s.SetBinary(suite.Binary)
	s.restart()
	s.want(ipv4, "CLIENT GETNAME", "kept")
	s.dial(overIPv6(s.Addr), "PING")
}
