//go:build long

package fsm_test

import (
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// fusedInstruction matches a fused multiply-add in the compiler's listing for arm64, and captures its file and line.
var fusedInstruction = regexp.MustCompile(`\((\S+):(\d+)\)\tFN?M(?:ADD|SUB)[DS]\t`)

// On arm64 the compiler fuses x*y + z into one instruction, which rounds once where amd64 rounds twice. The state
// machine may contain that instruction only where it calls math.FMA, which rounds once everywhere.
// `make platforms` runs this test, because it cross-compiles the standard library.
func TestNoImplicitFusedMultiplyAdd(t *testing.T) {
	t.Parallel()
	compile := exec.Command("go", "build", "-trimpath", "-gcflags=holdfast/fsm/...=-S", "./...")
	compile.Env = append(os.Environ(), "GOARCH=arm64", "CGO_ENABLED=0")
	listing, err := compile.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, listing[max(0, len(listing)-2000):])
	}
	explicit := 0
	for line := range strings.Lines(string(listing)) {
		if !strings.Contains(line, "\tF") { // much faster than the regular expression
			continue
		}
		found := fusedInstruction.FindStringSubmatch(line)
		if found == nil {
			continue
		}
		source, err := os.ReadFile(strings.TrimPrefix(found[1], "holdfast/fsm/"))
		number, _ := strconv.Atoi(found[2])
		if err == nil && strings.Contains(strings.Split(string(source), "\n")[number-1], "math.FMA(") {
			explicit++
		} else {
			t.Errorf("%s:%d: a product is fused with a sum on arm64: wrap the product in float64()", found[1], number)
		}
	}
	if explicit == 0 {
		t.Error("the listing lacks even the calls of math.FMA, so its format must have changed")
	}
}
