package lint

import (
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/test/kit/harness"
)

// Every package says what it is for: `go doc` is where a newcomer begins.
func TestPackageComments(t *testing.T) {
	list := exec.Command("go", "list", "-f", "{{.ImportPath}}\t{{.Doc}}", "./...")
	list.Dir = harness.Root()
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(out)) {
		path, doc, _ := strings.Cut(strings.TrimSpace(line), "\t")
		if doc == "" {
			t.Errorf("%s has no package comment", path)
		}
	}
}

// files returns the texts of the repository's files with a suffix, by their path from its root.
func files(t *testing.T, suffix string) map[string]string {
	t.Helper()
	root, texts := os.DirFS(harness.Root()), map[string]string{}
	err := fs.WalkDir(root, ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (entry.Name() == "node_modules" || entry.Name() == ".git"):
			return fs.SkipDir
		case !strings.HasSuffix(path, suffix):
			return nil
		}
		text, err := fs.ReadFile(root, path)
		texts[path] = string(text)
		return err
	})
	if err != nil || len(texts) == 0 {
		t.Fatalf("%d files *%s: %v", len(texts), suffix, err)
	}
	return texts
}

// A page that names a test as evidence names one that exists.
func TestNamedTestsExist(t *testing.T) {
	tests := map[string]bool{}
	declaration, mention := regexp.MustCompile(`(?m)^func (\w+)`), regexp.MustCompile(`\b(Test|Benchmark|Fuzz)[A-Z]\w*`)
	for _, source := range files(t, "_test.go") {
		for _, found := range declaration.FindAllStringSubmatch(source, -1) {
			tests[found[1]] = true
		}
	}
	for path, text := range files(t, ".md") {
		for _, name := range mention.FindAllString(text, -1) {
			if !tests[name] {
				t.Errorf("%s names %s, which does not exist", path, name)
			}
		}
	}
}

// A Go file that a page names exists, and so does a page that a Go file names.
func TestNamedFilesExist(t *testing.T) {
	sources, pages := files(t, ".go"), files(t, ".md")
	sourceName, pageName := regexp.MustCompile("`([\\w/*]+\\.go)`"), regexp.MustCompile(`\bdocs/[a-z/]+\.md`)
	for page, text := range pages {
		for _, found := range sourceName.FindAllStringSubmatch(text, -1) {
			pattern := regexp.MustCompile("(^|/)" + strings.NewReplacer("*", `\w*`, "TYPE", "list").Replace(found[1]) + "$")
			if !slices.ContainsFunc(slices.Collect(maps.Keys(sources)), pattern.MatchString) {
				t.Errorf("%s names %s, which does not exist", page, found[1])
			}
		}
	}
	for source, text := range sources {
		for _, name := range pageName.FindAllString(text, -1) {
			if pages[name] == "" {
				t.Errorf("%s names %s, which does not exist", source, name)
			}
		}
	}
}
