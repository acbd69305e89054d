package attack

import (
	"testing"

	"holdfast/test/internal/suite"
)

func TestMain(m *testing.M) { suite.Main(m) }
