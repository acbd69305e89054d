// Package golden compares the generated parts of pages with the committed ones, and rewrites them under
// -update. `make docs` regenerates all of them.
package golden

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/kit/harness"
)

// Update is the flag -update of every test binary that imports this package.
var Update = flag.Bool("update", false, "rewrite generated files instead of comparing them")

// Reference fails the test unless docs/reference/NAME has a text between two marks, of which the first names the test.
func Reference(t *testing.T, name, text string) {
	t.Helper()
	path := filepath.Join(harness.Root(), "docs", "reference", name)
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	begin, end := "<!-- begin: written by make docs, in "+t.Name()+" -->\n", "<!-- end -->\n"
	before, rest, _ := strings.Cut(string(got), begin)
	_, after, found := strings.Cut(rest, end)
	if !found {
		t.Fatalf("docs/reference/%s lacks the marks %q and %q", name, begin, end)
	}
	page := before + begin + text + end + after
	if *Update {
		if err := os.WriteFile(path, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if string(got) != page {
		t.Errorf("docs/reference/%s is stale: run `make docs` and review the diff", name)
	}
}

// Row returns a row of a Markdown table.
func Row(cells ...string) string {
	row := "|"
	for _, cell := range cells {
		row += " " + strings.ReplaceAll(cell, "|", `\|`) + " |"
	}
	return row + "\n"
}

// Header returns the head of a Markdown table, after an empty line.
func Header(columns ...string) string {
	return "\n" + Row(columns...) + strings.Repeat("| --- ", len(columns)) + "|\n"
}
