package frameworks

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

func TestMain(m *testing.M) { suite.Main(m) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// inGuide returns the first group of each match of a pattern in a section of docs/guide/frameworks.md. There must be one.
func inGuide(t *testing.T, heading, pattern string) (found []string) {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(harness.Root(), "docs", "guide", "frameworks.md"))
	must(t, err)
	_, section, _ := strings.Cut(string(page), "## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(section, -1) {
		found = append(found, match[1])
	}
	if len(found) == 0 {
		t.Fatalf("the section %s has nothing like %s", heading, pattern)
	}
	return found
}
