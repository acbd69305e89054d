//go:build long

package e2e

import (
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

func TestLocalOfEarlierRelease(t *testing.T) {
	t.Parallel()
	base, other := baseVariable(localBase(t)), baseVariable(localBase(t))
	s := newLocalShell(t)
	password := "HOLDFAST_REQUIREPASS=" + localPassword
	s.binary = suite.Release(t, harness.Format5Release)
	s.must("up", "the cluster works", base, password)
	s.must("agent", "an agent serves", base, password)
	s.binary = suite.Binary
	s.checkWithoutRecord(other, password)
	s.must("up", "the cluster works", base, password)
}
