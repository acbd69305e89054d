package lint

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// A field of that name, as in acl.Dialect, is no version.
	bareVersion = regexp.MustCompile(`(fsm\.|[^.\w])Version\d+($|[^:\w])`)
	// The column Version dates a command, which is its own name.
	columnOrComment = regexp.MustCompile(`(Version: |sinceVersion\()Version\d+|//.*`)
	// These files define the versions, or work out which one holds.
	versionFiles = []string{
		"fsm/version.go", "fsm/version_rules.go", "fsm/internal/acl/rules.go",
		"cluster/internal/bus/hello.go", "cluster/internal/version/legacy_v1.go",
	}
)

// A check names the rule that it is about, so that fsm/version_rules.go lists every difference between cluster versions.
func TestVersionsAreCheckedByName(t *testing.T) {
	for name, text := range product(t) {
		if slices.Contains(versionFiles, name) {
			continue
		}
		for i, line := range strings.Split(text, "\n") {
			if hasBareVersion(line) {
				t.Errorf("%s:%d: use the name of a rule in fsm/version_rules.go", name, i+1)
			}
		}
	}
}

func hasBareVersion(line string) bool {
	return bareVersion.MatchString(columnOrComment.ReplaceAllString(line, ""))
}

func TestBareVersionsAreFound(t *testing.T) {
	for line, want := range map[string]bool{
		"if tx.since(Version4) {":             true,
		"return v >= fsm.Version2":            true,
		`{Name: "DELEX", Version: Version2},`: false,
		"d.Version3 = false // as Version4":   false,
	} {
		if got := hasBareVersion(line); got != want {
			t.Errorf("%s: got %v, want %v", line, got, want)
		}
	}
}
