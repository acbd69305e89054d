package frameworks

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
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
	presets.CheckExpressFlows(t, need.Count(20, 200))
}

func TestLogoutRace(t *testing.T) {
	t.Parallel()
	presets.CheckLogoutRace(t, 12, 6)
}

// docs/guide/frameworks.md has a command for each preset, and sets any further policy on the prefix of that preset.
// The table in docs/reference/sessions.md has what each preset sets.
func TestSessionsGuide(t *testing.T) {
	t.Parallel()
	guide, err := os.ReadFile(filepath.Join(harness.Root(), "docs", "guide", "frameworks.md"))
	recipes := regexp.MustCompile(`(?m)^ +(POLICY PRESET .*)(?:\n +(POLICY SET .*))?`).FindAllStringSubmatch(string(guide), -1)
	for _, p := range preset.All() {
		if !slices.ContainsFunc(recipes, func(recipe []string) bool { return strings.Fields(recipe[1])[2] == p.Name }) {
			t.Fatalf("there is no recipe for %s: %v", p.Name, err)
		}
	}
	node := suite.Start(t).Nodes[0]
	for _, recipe := range recipes {
		suite.MustDo(t, node, strings.Fields(strings.ReplaceAll(recipe[1], `"`, ""))...)
		if p, _ := preset.Lookup(strings.Fields(recipe[1])[2]); p.Shape == "" && !strings.Contains(recipe[1], " SHAPE ") {
			t.Errorf("%s needs a SHAPE, or it takes other keys for sessions", recipe[1])
		}
		if policy := strings.Fields(recipe[2]); len(policy) > 0 {
			suite.MustDo(t, node, "SESSION", "COUNT", "4711", "PREFIX", policy[2]) // an error unless a policy has this prefix
			suite.MustDo(t, node, policy...)
		}
	}
	page, err := os.ReadFile(filepath.Join(harness.Root(), "docs", "reference", "sessions.md"))
	if err != nil {
		t.Fatal(err)
	}
	cell := func(text string) string {
		if text == "" {
			return " "
		}
		return " `" + strings.ReplaceAll(text, "|", `\|`) + "` "
	}
	for _, p := range preset.All() {
		row := strings.Join([]string{cell(p.Name), cell(p.Prefix), cell(p.Shape), cell(p.Root), cell(p.User), cell(p.Mark(p.Root, 0))}, "|")
		if !strings.Contains(string(page), row) {
			t.Errorf("the reference lacks the row |%s|", row)
		}
	}
}

// The reference's command for unreadable sessions drops a late write, and leaves other records under the prefix alone.
func TestFenceForUnreadableSessions(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile(filepath.Join(harness.Root(), "docs", "reference", "sessions.md"))
	must(t, err)
	command := regexp.MustCompile(`(?m)^    POLICY SET .*,all$`).FindString(string(page))
	node := suite.Start(t).Nodes[0]
	suite.MustDo(t, node, strings.Fields(strings.ReplaceAll(command, `"`, ""))...)
	for key, want := range map[string]int64{"sess:" + strings.Repeat("a", 32): 0, "sess:https://id.test|ada": 1} {
		for _, write := range [][]string{{"SET", key, "sealed"}, {"DEL", key}, {"SET", key, "sealed"}} {
			suite.MustDo(t, node, write...)
		}
		if got := suite.MustDo(t, node, "EXISTS", key); got != want {
			t.Errorf("EXISTS %s: got %v, want %d", key, got, want)
		}
	}
}
