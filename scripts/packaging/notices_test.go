package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func TestNotices(t *testing.T) {
	dir := t.TempDir()
	tree := fstest.MapFS{}
	for _, name := range strings.Fields(`LICENSE lib/LICENSE.md lib/NOTICE lib/used/COPYING lib/used/license_test.go lib/unused/LICENSE
		own/assets/plot/LICENSE bare/bare.go`) {
		tree[name] = &fstest.MapFile{Data: []byte("text of " + name)}
	}
	if err := os.CopyFS(dir, tree); err != nil {
		t.Fatal(err)
	}
	at := func(name string) string { return filepath.Join(dir, name) }
	found := map[string][]string{}
	lib := &goModule{Path: "lib", Version: "v2", Dir: at("lib"), Replace: &goModule{Path: "lib", Version: "v1"}}
	goPackage{Dir: at("lib"), Module: lib}.addLicences(found)
	goPackage{Dir: at("lib/used"), Module: lib}.addLicences(found)
	goPackage{Dir: at("own"), Module: &goModule{Main: true}, EmbedFiles: []string{"assets/a.js", "assets/plot/LICENSE"}}.addLicences(found)
	text, err := formatNotices(found)
	got := strings.Join(strings.Fields(strings.ReplaceAll(strings.TrimPrefix(string(text), noticesPreface), "=", "")), " ")
	if want := "lib@v1 text of lib/LICENSE.md text of lib/NOTICE text of lib/used/COPYING plot (embedded) text of own/assets/plot/LICENSE"; got != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
	goPackage{Dir: at("bare"), Module: &goModule{Path: "bare", Version: "v1", Dir: at("bare")}}.addLicences(found)
	if _, err := formatNotices(found); err == nil || !strings.Contains(err.Error(), "bare@v1") {
		t.Errorf("a module without a licence: got %v", err)
	}
}
