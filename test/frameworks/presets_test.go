package frameworks

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"holdfast/fsm/session/preset"
	presets "holdfast/test/internal/frameworks"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

func TestExpressPreset(t *testing.T) {
	t.Parallel()
	presets.CheckExpressPreset(t)
}

func TestExpressFlows(t *testing.T) {
	t.Parallel()
	presets.CheckExpressFlows(t, need.Count(60, 200))
}

func TestLoginThatClears(t *testing.T) {
	t.Parallel()
	presets.CheckLoginThatClears(t)
}

func TestLogoutRace(t *testing.T) {
	t.Parallel()
	presets.CheckLogoutRace(t, 12, 6)
}

// In each section of docs/guide/presets.md, the limits are set on the prefix of the preset. Its table has what each preset sets.
func TestSessionsGuide(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile(filepath.Join(harness.Root(), "docs", "guide", "presets.md"))
	sections := regexp.MustCompile(`(POLICY PRESET .*)\n +(POLICY SET .*)`).FindAllStringSubmatch(string(page), -1)
	if len(sections) != len(preset.All()) {
		t.Fatalf("%d pairs of commands, want one for each preset: %v", len(sections), err)
	}
	node := suite.Start(t).Nodes[0]
	for _, section := range sections {
		limits := strings.Fields(section[2])
		limits[2] = strings.Trim(limits[2], `"`)
		suite.MustDo(t, node, strings.Fields(section[1])...)
		suite.MustDo(t, node, "SESSION", "COUNT", "4711", "PREFIX", limits[2]) // an error unless a policy has this prefix
		suite.MustDo(t, node, limits...)
	}
	cell := func(text string) string {
		if text == "" {
			return " "
		}
		return " `" + strings.ReplaceAll(text, "|", `\|`) + "` "
	}
	for _, p := range preset.All() {
		mark := map[bool]string{false: "logout", true: "login"}[p.MarksLogins]
		row := strings.Join([]string{cell(p.Name), cell(p.Prefix), cell(p.Shape), cell(p.Root), cell(p.User), cell(mark)}, "|")
		if !strings.Contains(string(page), row) {
			t.Errorf("the guide lacks the row |%s|", row)
		}
	}
}
