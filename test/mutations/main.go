// Mutations breaks Holdfast on purpose, one guarantee at a time, and shows that a test notices.
// It works on a copy of the tree. The test that is named for a mutation has to pass before the
// change, and to fail after it.
//
//	go run ./test/mutations            # all of them
//	go run ./test/mutations low fsync  # those with one of these words in their name
//
// The mutations are in rows_*.go.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"holdfast/test/kit/harness"
)

func main() {
	var chosen []mutation
	for _, m := range mutations {
		if m.named(os.Args[1:]) {
			chosen = append(chosen, m)
		}
	}
	if len(chosen) == 0 {
		fmt.Fprintf(os.Stderr, "mutations: no name contains any of %q\n", os.Args[1:])
		os.Exit(2)
	}
	caught, err := run(chosen, os.Stdout)
	if err != nil {
		fmt.Fprintln(os.Stderr, "mutations:", err)
		os.Exit(1)
	}
	if !caught {
		os.Exit(1)
	}
}

// run tries some mutations and prints the result of each.
func run(chosen []mutation, out io.Writer) (caught bool, err error) {
	dir, err := os.MkdirTemp("", "holdfast-mutations-")
	if err != nil {
		return false, err
	}
	defer os.RemoveAll(dir)
	if err := harness.CopySource(dir); err != nil {
		return false, err
	}
	caught = true
	passed := map[string]error{} // results of the tests without a mutation, by package and name
	fmt.Fprintf(out, "%-56s %-50s %s\n", "what is broken", "test", "verdict")
	for _, m := range chosen {
		test := m.pkg + " " + m.test
		if _, known := passed[test]; !known {
			passed[test] = m.try(dir)
		}
		verdict, ok := m.evaluate(dir, passed[test])
		caught = caught && ok
		fmt.Fprintf(out, "%-56s %-50s %s\n", m.name, test, verdict)
	}
	return caught, nil
}

func (m mutation) named(words []string) bool {
	for _, word := range words {
		if strings.Contains(m.name, word) {
			return true
		}
	}
	return len(words) == 0
}

// evaluate makes the change, runs the test and undoes the change.
func (m mutation) evaluate(dir string, before error) (verdict string, caught bool) {
	if before != nil {
		return fmt.Sprintf("the test fails without it: %.5000v", before), false
	}
	for _, e := range m.edits() {
		path := filepath.Join(dir, e.file)
		whole, err := os.ReadFile(path)
		if err != nil {
			return err.Error(), false
		}
		broken, err := e.apply(string(whole))
		if err == nil {
			err = os.WriteFile(path, []byte(broken), 0o600)
		}
		if err != nil {
			return err.Error(), false
		}
		defer os.WriteFile(path, whole, 0o600)
	}
	begun := time.Now()
	var failure *exec.ExitError
	switch err := m.try(dir); {
	case err == nil:
		return "NOT CAUGHT", false
	case !errors.As(err, &failure) || !strings.Contains(err.Error(), "FAIL: "+m.test) && !strings.Contains(err.Error(), "panic: "):
		return fmt.Sprintf("the test did not run: %.1000v", err), false
	}
	return fmt.Sprintf("caught after %.1f s", time.Since(begun).Seconds()), true
}

// apply makes the change. There must be exactly one place for it.
func (e edit) apply(text string) (string, error) {
	if count := strings.Count(text, e.old); count != 1 {
		return "", fmt.Errorf("%s has %d places like %q, want 1", e.file, count, e.old)
	}
	return strings.Replace(text, e.old, e.new, 1), nil
}

// timeout bounds one run of a test, with its compilation. It leaves room for a slow or busy machine.
const timeout = time.Hour

// quickBuild turns optimization off, because compiling takes longer than most tests, and five times less without it.
// The flags go into the environment, so that they also apply where a test builds the node.
const quickBuild = "-trimpath '-gcflags=holdfast/...=-N -l -dwarf=false' -ldflags=-w"

// try runs the mutation's test. An error contains its output.
func (m mutation) try(dir string) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	args := []string{"test", "-vet=off", "-count=1", "-tags=long", "-failfast", "-timeout", timeout.String(), "-run", "^" + m.test + "$"}
	cmd := exec.CommandContext(ctx, "go", append(args, "./"+m.pkg)...)
	cmd.Dir = dir
	for _, entry := range os.Environ() {
		if !strings.HasPrefix(entry, "HOLDFAST_") {
			cmd.Env = append(cmd.Env, entry)
		}
	}
	cmd.Env = append(cmd.Env, "CGO_ENABLED=0", "GOFLAGS="+os.Getenv("GOFLAGS")+" "+quickBuild)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	return nil
}
