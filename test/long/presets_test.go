//go:build long

package long

import (
	"testing"

	"holdfast/test/internal/frameworks"
)

func TestMorePresets(t *testing.T) { frameworks.CheckPresets(t, true) }

func TestThousandLogoutRaces(t *testing.T) { frameworks.CheckLogoutRace(t, 1000, 20) }
