//go:build long

package frameworks

import (
	"testing"

	presets "holdfast/test/internal/frameworks"
)

func TestNamedUserFlows(t *testing.T) { presets.CheckNamedUser(t, 200) }
