//go:build long

package frameworks

import (
	"strings"
	"testing"

	presets "holdfast/test/internal/frameworks"
)

func TestMorePresets(t *testing.T) { presets.CheckOtherPresets(t) }

func TestMoreFlows(t *testing.T) { presets.CheckOtherFlows(t, 400) }

// A crawler without cookies stops no login with any application, and the guide's table names exactly the exceptions.
func TestCrawlers(t *testing.T) {
	exceptions := map[string]string{}
	for _, row := range inGuide(t, "Crawlers", `(?m)^\| (.*) \|$`)[2:] { // after the table's head
		names, outcome, _ := strings.Cut(row, " | ")
		for name := range strings.SplitSeq(names, "; ") {
			exceptions[name] = outcome
		}
	}
	presets.CheckCrawlers(t, exceptions)
}

func TestThousandLogoutRaces(t *testing.T) { presets.CheckLogoutRace(t, 1000, 20) }

func TestLoginThatClears(t *testing.T) {
	t.Parallel()
	presets.CheckLoginThatClears(t)
}

func TestOpenIDConnect(t *testing.T) {
	t.Parallel()
	presets.CheckOpenIDConnect(t, inGuide(t, "OpenID Connect", `(?m)^    (POLICY .*\n)`)[0])
}
