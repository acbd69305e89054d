package atomicfile

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var errInjected = errors.New("injected")

// recorder is a file and its file system. It notes each call, and fails one of them.
type recorder struct {
	fails string
	calls []string
}

func (r *recorder) call(name string) error {
	r.calls = append(r.calls, name)
	if name == r.fails {
		return errInjected
	}
	return nil
}

func (r *recorder) Sync() error                  { return r.call("sync") }
func (r *recorder) Close() error                 { return r.call("close") }
func (r *recorder) Rename(from, to string) error { return r.call("rename " + from + " " + to) }
func (r *recorder) Remove(path string) error     { return r.call("remove " + path) }
func (r *recorder) SyncDir(dir string) error     { return r.call("sync " + dir) }

func TestOrderOfSteps(t *testing.T) {
	for fails, want := range map[string]string{
		"":                 "write, sync, close, rename d/new d/f, sync d",
		"write":            "write, close, remove d/new",
		"sync":             "write, sync, close, remove d/new",
		"close":            "write, sync, close, remove d/new",
		"rename d/new d/f": "write, sync, close, rename d/new d/f, remove d/new",
		"sync d":           "write, sync, close, rename d/new d/f, sync d",
	} {
		r := &recorder{fails: fails}
		err := Finish(r, r, "d/new", "d/f", r.call("write"))
		if got := strings.Join(r.calls, ", "); got != want || errors.Is(err, errInjected) != (fails != "") {
			t.Errorf("%q fails: got %s and %v, want %s", fails, got, err, want)
		}
	}
}

func TestFailedReplacementKeepsTheFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	if err := errors.Join(Write(path, []byte("the first")), Write(path, []byte("second"))); err != nil {
		t.Fatal(err)
	}
	err := Replace(path, func(f *os.File) error {
		f.WriteString("half")
		return errInjected
	})
	if got, _ := os.ReadFile(path); string(got) != "second" || !errors.Is(err, errInjected) {
		t.Errorf("got %q and %v, want the second content and the injected error", got, err)
	}
	if files, _ := os.ReadDir(filepath.Dir(path)); len(files) != 1 {
		t.Errorf("got the files %v, want only f", files)
	}
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o600 {
		t.Errorf("got %v and %v, want a file for its owner only", info, err)
	}
}
