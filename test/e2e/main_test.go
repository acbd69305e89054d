package e2e

import (
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// released is the binary of the previous release, unless releasedErr says why there is none.
var (
	released    string
	releasedErr error
)

func TestMain(m *testing.M) {
	released, releasedErr = harness.BuildRelease(harness.Format2Release)
	suite.Main(m)
}
