package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
	"testing"
)

// pureRedcon are the functions of redcon whose result depends only on their arguments. AppendAny is not among them, because it
// ranges over maps.
var pureRedcon = strings.Fields("AppendArray AppendBulk AppendBulkString AppendError AppendInt AppendNull AppendOK AppendString")

// redcon also has a server, which would bring the network into fsm behind the back of TestImports, and a parser without limits.
func TestRedconOnlyEncodes(t *testing.T) {
	for name, text := range product(t) {
		for _, use := range impureRedcon(t, name, text) {
			t.Errorf("%s has %s: of redcon, Holdfast may use only %v", name, use, pureRedcon)
		}
	}
}

func impureRedcon(t *testing.T, name, text string) (uses []string) {
	file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.ImportSpec:
			if node.Name != nil && strings.Contains(node.Path.Value, "tidwall/redcon") {
				uses = append(uses, "an import as "+node.Name.Name)
			}
		case *ast.SelectorExpr:
			pkg, ok := node.X.(*ast.Ident)
			if ok && pkg.Name == "redcon" && !slices.Contains(pureRedcon, node.Sel.Name) {
				uses = append(uses, node.Sel.Name)
			}
		}
	}
	return uses
}

func TestImpureRedconIsFound(t *testing.T) {
	const text = `package p; import r "github.com/tidwall/redcon"; var _ = f(redcon.AppendOK, redcon.AppendAny, redcon.Serve)`
	got, want := impureRedcon(t, "p.go", text), []string{"an import as r", "AppendAny", "Serve"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
