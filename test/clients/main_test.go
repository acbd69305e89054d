//go:build long

package clients

import (
	"testing"

	"holdfast/test/internal/suite"
)

func TestMain(m *testing.M) { suite.Main(m) }
