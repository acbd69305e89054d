package lint

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// A call that names no database runs in database 0, where its client may have no permissions: see resp/conn_context.go.
func TestCallsNameTheirDatabase(t *testing.T) {
	for name, text := range product(t) {
		if !strings.HasPrefix(name, "resp/") || name == "resp/conn_context.go" {
			continue
		}
		for _, place := range callsWithoutDatabase(t, name, text) {
			t.Errorf("%s: build the call with conn.callOf, insteadOf or serverCall", place)
		}
	}
}

func callsWithoutDatabase(t *testing.T, name, text string) (places []string) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, text, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	namesDatabase := func(field ast.Expr) bool {
		pair, ok := field.(*ast.KeyValueExpr)
		return ok && types.ExprString(pair.Key) == "DB"
	}
	check := func(call *ast.CompositeLit) {
		if len(call.Elts) > 0 && !slices.ContainsFunc(call.Elts, namesDatabase) {
			places = append(places, fmt.Sprintf("%s:%d", name, positions.Position(call.Pos()).Line))
		}
	}
	for node := range ast.Preorder(file) {
		literal, ok := node.(*ast.CompositeLit)
		if !ok || literal.Type == nil {
			continue
		}
		switch types.ExprString(literal.Type) {
		case "fsm.Call":
			check(literal)
		case "[]fsm.Call":
			for _, element := range literal.Elts {
				if call, ok := element.(*ast.CompositeLit); ok && call.Type == nil {
					check(call)
				}
			}
		}
	}
	return places
}

func TestCallsWithoutDatabaseAreFound(t *testing.T) {
	const text = `package p; var _ = f(fsm.Call{}, fsm.Call{DB: 1, Args: a}, []fsm.Call{call, {DB: 1}},
		fsm.Call{Args: a},
		[]fsm.Call{{Args: a}})`
	got, want := callsWithoutDatabase(t, "p.go", text), []string{"p.go:2", "p.go:3"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
