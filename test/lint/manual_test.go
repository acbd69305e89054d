package lint

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/test/kit/harness"
)

// Messages, alerts and comments name pages and sections that exist.
func TestPagesNamedInSource(t *testing.T) {
	named := regexp.MustCompile(`\bdocs/[\w/]+\.md(#[\w-]+)?`)
	for _, suffix := range []string{".go", ".yml", ".yaml", ".sh"} {
		for file, text := range files(t, suffix) {
			for _, page := range named.FindAllString(text, -1) {
				if brokenLinks(os.DirFS(harness.Root()), "README.md", "[]("+page+")") != nil {
					t.Errorf("%s names %s, which does not exist", file, page)
				}
			}
		}
	}
}

// Only the pages about upgrades and formats name another release than this one.
func TestEarlierReleasesKeepToTheirPages(t *testing.T) {
	histories := []string{"docs/CHANGELOG.md", "docs/operate/upgrade.md", "docs/operate/upgrade-older.md", "docs/internals/formats.md"}
	release := regexp.MustCompile(`[^\d.](0\.[1-9]\d*\.\d+)`)
	this := release.FindStringSubmatch(files(t, "main.go")["cmd/node/main.go"])[1]
	for page, text := range files(t, ".md") {
		if page != "README.md" && !strings.HasPrefix(page, "docs/") || slices.Contains(histories, page) {
			continue
		}
		for _, found := range release.FindAllStringSubmatch(text, -1) {
			if found[1] != this {
				t.Errorf("%s names release %s", page, found[1])
			}
		}
	}
}

// Whoever searches the table of fixes for a message finds it, because the table quotes the source.
func TestMessagesAreQuoted(t *testing.T) {
	sources := files(t, ".go")
	maps.Copy(sources, files(t, ".sh"))
	maps.DeleteFunc(sources, func(file, _ string) bool {
		return strings.HasPrefix(file, "test/") || strings.HasSuffix(file, "_test.go")
	})
	source := strings.Join(slices.Collect(maps.Values(sources)), "\n")
	ours, _, _ := strings.Cut(files(t, ".md")["docs/reference/errors.md"], "## Messages of other programs")
	rows := regexp.MustCompile("(?m)^\\| `(?:[A-Z]{3,} )?(.*?)` \\|").FindAllStringSubmatch(ours, -1)
	if len(rows) == 0 {
		t.Fatal("the page has no messages")
	}
	for _, row := range rows {
		for part := range strings.SplitSeq(row[1], "…") {
			if !strings.Contains(source, strings.TrimSpace(part)) {
				t.Errorf("the source has no message with %q", part)
			}
		}
	}
}
