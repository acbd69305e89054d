package fsm_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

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
