package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

// Build compiles the node into dir and returns the path of the binary. If HOLDFAST_BIN names a
// binary, it returns that one.
func Build(dir string) (string, error) {
	if binary := os.Getenv("HOLDFAST_BIN"); binary != "" {
		return filepath.Abs(binary)
	}
	binary := filepath.Join(dir, "holdfast")
	return binary, build(Root(), binary)
}

// build compiles the node in a copy of the source into a static binary.
func build(module, binary string) error {
	command := exec.Command("go", "build", "-o", binary, "./cmd/node")
	command.Dir = module
	command.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", binary, err, out)
	}
	return nil
}

// Root returns the top directory of the repository.
func Root() string { return root }

var root = findRoot()

// findRoot knows the directory from the compiler, or with -trimpath from where the program was started.
func findRoot() string {
	_, file, _, _ := runtime.Caller(0)
	if filepath.IsAbs(file) {
		return filepath.Join(filepath.Dir(file), "..", "..", "..")
	}
	dir, _ := os.Getwd()
	for dir != filepath.Dir(dir) {
		if text, err := os.ReadFile(filepath.Join(dir, "go.mod")); err == nil && strings.HasPrefix(string(text), "module holdfast\n") {
			break
		}
		dir = filepath.Dir(dir)
	}
	return dir
}
