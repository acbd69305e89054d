package lint

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"holdfast/test/kit/harness"
)

// A new suite becomes a part of `make test-long` by itself. It also has to be in the table of parts, and known to scripts/deps.
func TestPartsAreKnown(t *testing.T) {
	parts, err := exec.Command(filepath.Join(harness.Root(), "scripts", "test-long"), "--list").Output()
	if err != nil || len(parts) == 0 {
		t.Fatalf("scripts/test-long lists %q: %v", parts, err)
	}
	for file, line := range map[string]string{
		"test/README.md": "(?m)^\\| [^|]*`PART`",
		"scripts/deps":   `(?m)^    (\S+ \| )*PART( \| \S+)*\)`,
	} {
		text, err := os.ReadFile(filepath.Join(harness.Root(), file))
		if err != nil {
			t.Fatal(err)
		}
		for part := range strings.FieldsSeq(string(parts)) {
			if !regexp.MustCompile(strings.Replace(line, "PART", part, 1)).Match(text) {
				t.Errorf("%s lacks the part %s", file, part)
			}
		}
	}
}
