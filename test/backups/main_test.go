package backups

import (
	"testing"

	"holdfast/test/internal/suite"
)

func TestMain(m *testing.M) { suite.Main(m) }
