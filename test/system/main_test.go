package system

import (
	"testing"

	"holdfast/test/suite"
)

func TestMain(m *testing.M) { suite.Main(m) }
