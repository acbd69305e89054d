package e2e

import (
	"testing"

	"holdfast/test/internal/suite"
)

func TestMain(m *testing.M) { suite.Main(m) }
