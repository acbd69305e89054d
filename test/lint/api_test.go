//go:build long

package lint

import (
	"archive/zip"
	"bytes"
	"flag"
	"go/token"
	"go/types"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/gcexportdata"
	"golang.org/x/tools/go/packages"

	"holdfast/test/kit/harness"
)

// apiRecord has a file of gcexportdata for each public package of the last release. If a newer golang.org/x/tools cannot read it,
// record the same commit again.
const apiRecord = "testdata/api.zip"

var recordAPI = flag.String("record-api", "", "write "+apiRecord+" from this commit of a release before it is checked")

// Programs that compile against the last release compile against this source, and there is no new public package.
func TestAPI(t *testing.T) {
	if *recordAPI != "" {
		dir := t.TempDir()
		must(t, harness.UnpackRelease(*recordAPI, dir))
		must(t, os.WriteFile(apiRecord, encodeAPI(t, dir), 0o644))
	}
	record, err := os.ReadFile(apiRecord)
	must(t, err)
	for _, change := range forbiddenChanges(t, record, harness.Root()) {
		t.Error(change)
	}
}

func TestAPIRules(t *testing.T) {
	const released = "package fsm; const LatestVersion = 4; const Limit = 1; type Store interface{ Get() }; type Fence struct{ DB int }"
	changed := func(old, new string) string { return strings.Replace(released, old, new, 1) }
	module := func(file, text string) string {
		dir := t.TempDir()
		source := fstest.MapFS{"go.mod": {Data: []byte("module holdfast")}, "fsm/a.go": {Data: []byte(released)}}
		source[file] = &fstest.MapFile{Data: []byte(text)}
		must(t, os.CopyFS(dir, source))
		return dir
	}
	record := encodeAPI(t, module("fsm/a.go", released))
	for _, test := range []struct{ file, text, want string }{
		{"fsm/a.go", changed("= 4", "= 5"), ""},
		{"fsm/b.go", "package fsm; func (Fence) New() {}", ""},
		{"fsm/internal/a/a.go", "package a", ""},
		{"test/a/a.go", "package a", ""},
		{"cmd/a/a.go", "package main; func main() {}", ""},
		{"fsm/a.go", changed("LatestVersion", "Newest"), "./fsm.LatestVersion: removed"},
		{"fsm/a.go", changed("= 1", "= 2"), "./fsm.Limit: value changed from 1 to 2"},
		{"fsm/a.go", changed("Get()", "Get(); Set()"), "./fsm.Store.Set: added"},
		{"fsm/a.go", changed("DB int", "DB uint8"), "./fsm.Fence.DB: changed from int to uint8"},
		{"fsm/a/a.go", "package a", "package holdfast/fsm/a: added, but new packages must be internal"},
	} {
		got := strings.Join(forbiddenChanges(t, record, module(test.file, test.text)), "\n")
		if got != test.want {
			t.Errorf("%s: %s: got %q, want %q", test.file, test.text, got, test.want)
		}
	}
}

func TestAPIRulesForInternalTypes(t *testing.T) {
	module := func(pkg, name, method string) string {
		dir := t.TempDir()
		must(t, os.CopyFS(dir, fstest.MapFS{
			"go.mod":                        {Data: []byte("module holdfast")},
			"fsm/a.go":                      {Data: []byte(`package fsm; import in "holdfast/fsm/internal/` + pkg + `"; func F() []in.` + name + ` { return nil }`)},
			"fsm/internal/" + pkg + "/a.go": {Data: []byte("package " + pkg + "; type " + name + " int; func (" + name + ") " + method + "() {}")},
		}))
		return dir
	}
	record := encodeAPI(t, module("a", "T", "Get"))
	for _, test := range []struct{ pkg, name, method, want string }{
		{"b", "T", "Get", ""},
		{"a", "T", "Load", "T.Get: removed"},
		{"b", "U", "Get", "./fsm.F: changed"},
	} {
		got := strings.Join(forbiddenChanges(t, record, module(test.pkg, test.name, test.method)), "\n")
		if !strings.HasPrefix(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

func TestAPIRulesForAliases(t *testing.T) {
	module := func(public, internal string) string {
		dir := t.TempDir()
		must(t, os.CopyFS(dir, fstest.MapFS{
			"go.mod":          {Data: []byte("module holdfast")},
			"fsm/a.go":        {Data: []byte(`package fsm; import in "holdfast/internal/a"; var _ in.T; func F(T) {}; ` + public)},
			"internal/a/a.go": {Data: []byte("package a; " + internal)},
		}))
		return dir
	}
	const released = "type T struct{ A int }; func (T) Get() {}"
	record := encodeAPI(t, module(released, "type T int"))
	for internal, want := range map[string]string{
		released: "",
		"type T struct{ A, B int }; func (T) Get() {}":       "",
		"type T struct{ A uint }; func (T) Get() {}":         "T has lost A int",
		"type T struct{ A int }; func (*T) Get() {}":         "T has lost Get func()",
		"type T struct{ A int; b []int }; func (T) Get() {}": "T has lost comparability",
	} {
		if got := strings.Join(forbiddenChanges(t, record, module("type T = in.T", internal)), "\n"); got != want {
			t.Errorf("%s: got %q, want %q", internal, got, want)
		}
	}
}

// forbiddenChanges compares the module in dir with a record.
func forbiddenChanges(t *testing.T, record []byte, dir string) (changes []string) {
	newVersion := regexp.MustCompile(`^\./(fsm\.LatestVersion|cluster/storage\.LatestVersion|cluster/status\.AgentProtocol): value changed`)
	released := &apidiff.Module{Path: "holdfast", Packages: decodeAPI(t, record)}
	current := &apidiff.Module{Path: "holdfast", Packages: publicPackages(t, dir)}
	moved, changes := aliasedTypes(released.Packages, current.Packages)
	for _, change := range apidiff.ModuleChanges(released, current).Changes {
		switch {
		case newVersion.MatchString(change.Message), movesInternalType(change.Message), onlyMoves(change.Message, moved):
		case !change.Compatible:
			changes = append(changes, change.Message)
		case strings.HasPrefix(change.Message, "package "):
			changes = append(changes, change.Message+", but new packages must be internal")
		}
	}
	members := internalMembers(current.Packages)
	for member := range internalMembers(released.Packages) {
		if !members[member] {
			changes = append(changes, member+": removed from an internal type that the public API exposes")
		}
	}
	slices.Sort(changes)
	return changes
}

var internalPath = regexp.MustCompile(`holdfast/(\w+/)*internal(/\w+)+\.`)

// movesInternalType reports whether a change only gives an internal type another package, which no other module can import.
func movesInternalType(change string) bool {
	_, both, _ := strings.Cut(internalPath.ReplaceAllString(change, "internal."), ": changed from ")
	before, after, found := strings.Cut(both, " to ")
	return found && before == after && internalPath.MatchString(change)
}

var qualifiedName = regexp.MustCompile(`holdfast/[\w/]+\.(\w+)`)

// onlyMoves reports whether a change only gives some types another package.
func onlyMoves(change string, moved []string) bool {
	change = qualifiedName.ReplaceAllStringFunc(change, func(qualified string) string {
		if name := qualifiedName.FindStringSubmatch(qualified)[1]; slices.Contains(moved, name) {
			return name
		}
		return qualified
	})
	_, both, _ := strings.Cut(change, ": changed from ")
	before, after, found := strings.Cut(both, " to ")
	return found && before == after && slices.ContainsFunc(moved, func(name string) bool { return strings.Contains(after, name) })
}

// aliasedTypes returns the names of the released types that have become aliases of types with the same name, which breaks no
// program. apidiff does not compare those, so it also returns what they have lost.
func aliasedTypes(released, current []*types.Package) (moved, losses []string) {
	for _, old := range released {
		i := slices.IndexFunc(current, func(p *types.Package) bool { return p.Path() == old.Path() })
		for _, name := range old.Scope().Names() {
			before, isType := old.Scope().Lookup(name).(*types.TypeName)
			if i < 0 || !isType || before.IsAlias() {
				continue
			}
			alias, _ := current[i].Scope().Lookup(name).(*types.TypeName)
			if alias == nil || !alias.IsAlias() {
				continue
			}
			moved = append(moved, name)
			kept := traitsOf(types.Unalias(alias.Type()))
			for _, trait := range traitsOf(before.Type()) {
				if !slices.Contains(kept, trait) {
					losses = append(losses, name+" has lost "+trait)
				}
			}
		}
	}
	return moved, losses
}

// traitsOf describes what another package can use of a type.
func traitsOf(t types.Type) (traits []string) {
	describe := func(o types.Object) {
		if o.Exported() {
			traits = append(traits, o.Name()+" "+types.TypeString(o.Type(), func(*types.Package) string { return "" }))
		}
	}
	for method := range types.NewMethodSet(t).Methods() {
		describe(method.Obj())
	}
	if s, isStruct := t.Underlying().(*types.Struct); isStruct {
		for field := range s.Fields() {
			describe(field)
		}
	} else {
		traits = append(traits, t.Underlying().String())
	}
	if types.Comparable(t) {
		traits = append(traits, "comparability")
	}
	return traits
}

// internalMembers returns the exported fields and methods, as "Type.Name", of the internal types that the packages expose. Another
// module can use those without importing the type, and apidiff does not compare them.
func internalMembers(public []*types.Package) map[string]bool {
	members, seen := map[string]bool{}, map[*types.Named]bool{}
	var visit func(t types.Type, internalOwner string)
	member := func(o types.Object, internalOwner string) {
		if !o.Exported() {
			return
		}
		if internalOwner != "" {
			members[internalOwner+"."+o.Name()] = true
		}
		visit(o.Type(), "")
	}
	visit = func(t types.Type, internalOwner string) {
		switch t := types.Unalias(t).(type) {
		case *types.Named:
			if seen[t] || !strings.HasPrefix(t.String(), "holdfast/") {
				return
			}
			seen[t] = true
			owner := ""
			if strings.Contains(t.Obj().Pkg().Path(), "/internal/") {
				owner = t.Obj().Name()
			}
			for method := range t.Methods() {
				member(method, owner)
			}
			visit(t.Underlying(), owner)
		case *types.Struct:
			for field := range t.Fields() {
				member(field, internalOwner)
			}
		case *types.Interface:
			for method := range t.Methods() {
				member(method, internalOwner)
			}
		case *types.Signature:
			for _, v := range slices.Concat(slices.Collect(t.Params().Variables()), slices.Collect(t.Results().Variables())) {
				visit(v.Type(), "")
			}
		case interface{ Elem() types.Type }:
			visit(t.Elem(), "")
		}
	}
	for _, pkg := range public {
		for _, name := range pkg.Scope().Names() {
			member(pkg.Scope().Lookup(name), "")
		}
	}
	return members
}

// publicPackages returns the packages of the module in dir whose names are promised.
func publicPackages(t *testing.T, dir string) (public []*types.Package) {
	unpromised := regexp.MustCompile(`(^holdfast/(test|examples)|/internal)(/|$)`)
	all, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.NeedName | packages.NeedTypes}, "./...")
	must(t, err)
	for _, p := range all {
		if p.Name == "main" || unpromised.MatchString(p.PkgPath) {
			continue
		}
		if len(p.Errors) > 0 {
			t.Fatalf("load %s: %v", p.PkgPath, p.Errors)
		}
		public = append(public, p.Types)
	}
	return public
}

func encodeAPI(t *testing.T, dir string) []byte {
	var record bytes.Buffer
	archive := zip.NewWriter(&record)
	for _, pkg := range publicPackages(t, dir) {
		file, err := archive.Create(pkg.Path())
		must(t, err)
		// An empty file set keeps this machine's paths out of the record.
		must(t, gcexportdata.Write(file, token.NewFileSet(), pkg))
	}
	must(t, archive.Close())
	return record.Bytes()
}

func decodeAPI(t *testing.T, record []byte) (public []*types.Package) {
	archive, err := zip.NewReader(bytes.NewReader(record), int64(len(record)))
	must(t, err)
	imports := map[string]*types.Package{} // shared, so that a type is the same in every package that uses it
	for _, file := range archive.File {
		data, err := file.Open()
		must(t, err)
		pkg, err := gcexportdata.Read(data, token.NewFileSet(), imports, file.Name)
		must(t, err)
		public = append(public, pkg)
	}
	return public
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
