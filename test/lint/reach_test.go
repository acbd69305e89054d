package lint

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holdfast/test/kit/harness"
)

// sources has test code, and finds the part of it that runs in real time. It goes by names, without types, so it may find too
// much: a method counts if its type is used and any method of that name is.
type sources struct {
	positions    *token.FileSet
	declarations []*declaration
	bubbles      map[string]bool // the functions that run their arguments in virtual time
}

// declaration is a function, a method, a type or a variable at the top level of a file.
type declaration struct {
	pkg, name string // pkg is the last part of the import path
	receiver  string // of a method
	inTest    bool
	file      *ast.File
	node      ast.Node
}

// bubbleStarters are the functions that run their argument in virtual time.
var bubbleStarters = []string{"synctest.Test", "parttest.Run"}

func newSources() *sources {
	s := &sources{positions: token.NewFileSet(), bubbles: map[string]bool{}}
	for _, name := range bubbleStarters {
		s.bubbles[name] = true
	}
	return s
}

// keepsTime has the packages that may use time as they like, and why.
var keepsTime = map[string]string{
	"holdfast/test/kit/wait":    "it is the one place that polls",
	"holdfast/test/kit/virtual": "it works only in virtual time",
	"holdfast/test/sim":         "its worlds exist only in virtual time",
}

// parseGate reads the tests that have no build tag, and the packages below test/.
func parseGate(t *testing.T) *sources {
	list := exec.Command("go", "list", "-json=ImportPath,GoFiles,TestGoFiles,XTestGoFiles", "./...")
	list.Dir = harness.Root()
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	s := newSources()
	for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); {
		var p struct {
			ImportPath                         string
			GoFiles, TestGoFiles, XTestGoFiles []string
		}
		if err := packages.Decode(&p); err != nil {
			t.Fatal(err)
		}
		if keepsTime[p.ImportPath] != "" {
			continue
		}
		names := slices.Concat(p.TestGoFiles, p.XTestGoFiles)
		if isBelow(p.ImportPath, "holdfast/test") {
			names = append(names, p.GoFiles...)
		}
		for _, name := range names {
			file := path.Join(strings.TrimPrefix(p.ImportPath, "holdfast/"), name)
			text, err := os.ReadFile(filepath.Join(harness.Root(), file))
			if err == nil {
				err = s.parse(path.Base(p.ImportPath), file, string(text))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	return s
}

func (s *sources) parse(pkg, path, text string) error {
	file, err := parser.ParseFile(s.positions, path, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	add := func(name, receiver string, node ast.Node) {
		s.declarations = append(s.declarations, &declaration{pkg, name, receiver, strings.HasSuffix(path, "_test.go"), file, node})
	}
	for _, d := range file.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			add(d.Name.Name, receiverOf(d), d)
			if wrapsBubble(d) {
				s.bubbles[d.Name.Name] = true
			}
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				switch spec := spec.(type) {
				case *ast.TypeSpec:
					add(spec.Name.Name, "", spec)
				case *ast.ValueSpec:
					for _, name := range spec.Names {
						add(name.Name, "", spec)
					}
				}
			}
		}
	}
	return nil
}

func receiverOf(f *ast.FuncDecl) string {
	if f.Recv == nil {
		return ""
	}
	name, _, _ := strings.Cut(types.ExprString(f.Recv.List[0].Type), "[")
	return strings.TrimPrefix(name, "*")
}

// wrapsBubble reports whether a function takes another one, and calls synctest.Test or parttest.Run.
func wrapsBubble(f *ast.FuncDecl) (wraps bool) {
	if !strings.Contains(strings.TrimPrefix(types.ExprString(f.Type), "func"), "func(") {
		return false
	}
	ast.Inspect(f, func(node ast.Node) bool {
		if call, ok := node.(*ast.CallExpr); ok && slices.Contains(bubbleStarters, types.ExprString(call.Fun)) {
			wraps = true
		}
		return !wraps
	})
	return wraps
}

// inspectRealTime visits a piece of code, except what it runs in virtual time.
func (s *sources) inspectRealTime(code ast.Node, visit func(ast.Node)) {
	ast.Inspect(code, func(node ast.Node) bool {
		if call, ok := node.(*ast.CallExpr); ok && s.bubbles[types.ExprString(call.Fun)] {
			return false
		}
		visit(node)
		return true
	})
}

// inRealTime returns the tests, and all that they use outside bubbles.
func (s *sources) inRealTime() (reached []*declaration) {
	used := map[string]bool{} // as "package.name", or see selection
	isUsed := func(d *declaration) bool {
		if d.receiver != "" { // the product may call an exported method of a test's type through an interface
			return used[d.pkg+"."+d.receiver] && (used[selection(d.pkg, d.name)] || d.inTest && ast.IsExported(d.name))
		}
		isTest := d.inTest && (strings.HasPrefix(d.name, "Test") || strings.HasPrefix(d.name, "Fuzz"))
		return isTest || used[d.pkg+"."+d.name]
	}
	left := slices.Clone(s.declarations)
	for before := -1; len(reached) > before; {
		before = len(reached)
		left = slices.DeleteFunc(left, func(d *declaration) bool {
			if !isUsed(d) {
				return false
			}
			reached = append(reached, d)
			s.inspectRealTime(d.node, func(node ast.Node) {
				switch node := node.(type) {
				case *ast.Ident:
					used[d.pkg+"."+node.Name] = true
				case *ast.SelectorExpr:
					used[types.ExprString(node)] = true
					used[selection(d.pkg, node.Sel.Name)] = true
				}
			})
			return true
		})
	}
	return reached
}

// selection stands for a name after a dot in some package. Only an exported one can mean a method of another package.
func selection(pkg, name string) string {
	if ast.IsExported(name) {
		return "." + name
	}
	return pkg + ".." + name
}
