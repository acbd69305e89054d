package lint

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Dozens of packages import fsm, and each compiles the methods of all generic types that fsm's types lead to. The size of an
// otherwise empty importer measures that work: it is about 620 kB, and one container.Tree within reach adds about 300 kB.
func TestImportingFSMIsCheap(t *testing.T) {
	const maxBytes = 800_000
	list := exec.Command("go", "list", "-export", "-f", "{{.Export}}", "-gcflags=-dwarf=false", "./testdata/importer")
	list.Stderr = t.Output()
	path, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	compiled, err := os.ReadFile(strings.TrimSpace(string(path)))
	if err != nil {
		t.Fatal(err)
	}
	if len(compiled) <= maxBytes {
		return
	}
	generics := regexp.MustCompile(`\(\*\w+\[\*?holdfast/[\w/.]+\]\)`).FindAllString(string(compiled), -1)
	slices.Sort(generics)
	t.Errorf("an importer of fsm compiles to %d bytes, want at most %d: see `go doc ./fsm/internal/container`. It has the methods of\n%s",
		len(compiled), maxBytes, strings.Join(slices.Compact(generics), "\n"))
}
