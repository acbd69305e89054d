//go:build long

package frameworks

import (
	"testing"

	presets "holdfast/test/internal/frameworks"
)

func TestMorePresets(t *testing.T) { presets.CheckOtherPresets(t) }

func TestMoreFlows(t *testing.T) { presets.CheckOtherFlows(t, 400) }

func TestThousandLogoutRaces(t *testing.T) { presets.CheckLogoutRace(t, 1000, 20) }
