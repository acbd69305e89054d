package fsm_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// fusedInstruction matches a fused multiply-add in the compiler's listing for arm64, and captures its file and line.
var fusedInstruction = regexp.MustCompile(`\((\S+):(\d+)\)\tFN?M(?:ADD|SUB)[DS]\t`)

// On arm64 the compiler fuses x*y + z into one instruction, which rounds once where amd64 rounds twice. The state
// machine may contain that instruction only where it calls math.FMA, which rounds once everywhere.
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

// exactMath matches the constants of package math, and the functions whose results IEEE 754 defines exactly.
var exactMath = regexp.MustCompile(`^((Max|Min|Smallest)\w+|Pi|Ln2|Sqrt2|Float(32|64)(from)?bits|Inf|IsInf|NaN|IsNaN|Signbit|` +
	`Abs|Copysign|Ceil|Floor|Round|RoundToEven|Trunc|Modf|Mod|Frexp|Ldexp|Sqrt|FMA)$`)

// The other functions of package math, such as Sin and Pow, differ between architectures.
func TestOnlyExactMath(t *testing.T) {
	const (
		legacy      = "lua/legacy_v6.go" // replays the entries of earlier cluster versions
		approximate = "ApproxDistance"   // its callers tolerate an error: see geo.CompareApprox
	)
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || path == legacy {
			return err
		}
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		ast.Inspect(file, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.FuncDecl:
				return node.Name.Name != approximate
			case *ast.SelectorExpr:
				if pkg, ok := node.X.(*ast.Ident); ok && pkg.Name == "math" && !exactMath.MatchString(node.Sel.Name) {
					t.Errorf("%s: math.%s may differ between architectures: use package libm", positions.Position(node.Pos()), node.Sel.Name)
				}
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
