package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/fstest"
)

// The events come from a real `go test`, on packages that end in each way.
func TestReport(t *testing.T) {
	source := func(tests string) *fstest.MapFile {
		return &fstest.MapFile{Data: []byte("package p\nimport \"testing\"\n" + tests)}
	}
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"go.mod": {Data: []byte("module holdfast")},
		"mixed/p_test.go": source(`func TestGood(t *testing.T) { t.Log("noise") }
			func TestSkips(t *testing.T) { t.Skip() }
			func TestBad(t *testing.T) { t.Run("sub", func(t *testing.T) { t.Error("the cause") }) }`),
		"crash/p_test.go":  source(`func TestCrash(*testing.T) { go panic("in a goroutine"); select {} }`),
		"broken/p_test.go": source(`func TestBroken(*testing.T) { missing() }`),
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		args   string
		passes bool
		want   []string
	}{
		{"./...", false, []string{
			"the cause", "panic: in a goroutine", "undefined: missing", "[3/3]", "skipped: ./mixed TestSkips", "1 passed, 1 failed and 1 skipped",
			"make race PKG=./mixed RUN='TestBad'\n", "make race PKG=./crash\n", "make race PKG=./broken\n",
		}},
		{"./mixed -run TestGood", true, []string{"[1/3] ok    ./mixed", "PASS"}},
		{"./mixed -run TestMistyped", false, []string{"no test ran"}},
		{"-count many", false, []string{"FAIL: go test: exit status 2"}},
	} {
		var out strings.Builder
		r := newReport(&out, "race", 3)
		goTest := exec.Command("go", strings.Fields("test -json -vet off "+test.args)...)
		goTest.Dir = dir
		passed := r.summarize(run(goTest, r))
		for _, want := range test.want {
			if passed != test.passes || !strings.Contains(out.String(), want) || strings.Contains(out.String(), "noise") {
				t.Errorf("%s: got %v, want %v with %q and no output of passed tests:\n%s", test.args, passed, test.passes, want, &out)
			}
		}
	}
}
