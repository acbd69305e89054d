//go:build long

package e2e

import (
	"slices"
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

// An agent of 0.4.0 cannot parse rules for databases, and does not know of confinement. Its node enforces both.
func TestSharingThroughAgentOfRelease040(t *testing.T) {
	t.Parallel()
	s := newSharedCluster(t)
	suite.MustDo(t, s.leader, "ACL", "SETUSER", "blog", "(+flushdb db=1)")
	agent, err := s.cluster.StartAgentOf(suite.Release(t, harness.Format6Release), 2)
	must(t, err)
	defer agent.Kill()
	s.servers = []*harness.Node{agent}
	listeners := s.startListeners()
	s.runWiki()
	for _, wantHeard := range listeners {
		wantHeard()
	}
	blog := s.logIn(agent, "blog")
	if got := scanAll(t, blog, "SCAN"); !slices.Equal(got, []string{"blog:last", "blog:sess:ada"}) {
		t.Errorf("SCAN shows %q", got)
	}
	if _, err := blog.Do("FLUSHDB"); err == nil {
		t.Error("blog has flushed the sessions")
	}
	suite.Do(t, blog, "SELECT", "1")
	suite.Do(t, blog, "FLUSHDB")
}
