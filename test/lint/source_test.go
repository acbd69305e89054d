package lint

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
	"testing"
)

// product returns the Go files of Holdfast, without tests, by their path.
func product(t *testing.T) map[string]string {
	sources := files(t, ".go")
	for name := range sources {
		top, _, _ := strings.Cut(name, "/")
		if !slices.Contains([]string{"cluster", "cmd", "fsm", "internal", "resp"}, top) || strings.HasSuffix(name, "_test.go") {
			delete(sources, name)
		}
	}
	return sources
}

// The head of an if or a switch may declare variables for its body. An assignment or a call there outlasts the statement, and
// a reader who looks for the condition misses it.
func TestHeadsOnlyDeclare(t *testing.T) {
	for name, text := range product(t) {
		for _, place := range headsWithEffects(t, name, text) {
			t.Errorf("%s: move the statement out of the head, onto a line of its own", place)
		}
	}
}

func headsWithEffects(t *testing.T, name, text string) (places []string) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, text, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(file, func(node ast.Node) bool {
		var head ast.Stmt
		switch node := node.(type) {
		case *ast.IfStmt:
			head = node.Init
		case *ast.SwitchStmt:
			head = node.Init
		case *ast.TypeSwitchStmt:
			head = node.Init
		}
		assignment, assigns := head.(*ast.AssignStmt)
		declares := assigns && assignment.Tok == token.DEFINE
		if head != nil && !declares {
			places = append(places, fmt.Sprintf("%s:%d", name, positions.Position(head.Pos()).Line))
		}
		return true
	})
	return places
}

func TestHeadsWithEffectsAreFound(t *testing.T) {
	const text = `package p; func f() {
		if err := g(); err != nil {}
		if n++; n > 1 {}
		if done {} else if err = g(); err != nil {}
		switch g(); {}
	}`
	got, want := headsWithEffects(t, "p.go", text), []string{"p.go:3", "p.go:4", "p.go:5"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
