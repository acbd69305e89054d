package e2e

import (
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// release is an earlier program, unless err says why there is none.
type release struct {
	binary  string
	err     error
	version uint64 // the highest cluster version that it runs
}

var format2, format3 = release{version: 2}, release{version: 3}

func TestMain(m *testing.M) {
	format2.binary, format2.err = harness.BuildRelease(harness.Format2Release)
	format3.binary, format3.err = harness.BuildRelease(harness.Format3Release)
	suite.Main(m)
}
