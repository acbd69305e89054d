//go:build long

package frameworks

import (
	"testing"

	presets "holdfast/test/internal/frameworks"
)

func TestMoreDescent(t *testing.T) { presets.CheckOtherDescent(t) }
