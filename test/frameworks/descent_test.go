package frameworks

import (
	"testing"

	presets "holdfast/test/internal/frameworks"
)

func TestExpressDescent(t *testing.T) {
	t.Parallel()
	presets.CheckExpressDescent(t)
}
