// Progress runs `go test -json` for a target of the Makefile. It prints each package when that ends, the output of the tests
// that fail, and a summary with the commands that repeat those. scripts/test starts it in the root of the checkout.
//
//	progress TARGET [FLAG|PACKAGE]...
package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
)

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: progress TARGET [FLAG|PACKAGE]...")
		os.Exit(2)
	}
	args := os.Args[2:]
	r := newReport(os.Stdout, os.Args[1], countPackages(args))
	err := run(exec.Command("scripts/go", append([]string{"test", "-json"}, args...)...), r)
	if !r.summarize(err) {
		os.Exit(1)
	}
}

// run passes each line that a command prints to a report.
func run(goTest *exec.Cmd, r *report) error {
	goTest.Stderr = os.Stderr
	events, err := goTest.StdoutPipe()
	if err != nil {
		return err
	}
	if err := goTest.Start(); err != nil {
		return err
	}
	lines := bufio.NewScanner(events)
	lines.Buffer(nil, 1<<30)
	for lines.Scan() {
		r.add(lines.Bytes())
	}
	return errors.Join(lines.Err(), goTest.Wait())
}

// countPackages counts the distinct import paths among the arguments.
func countPackages(args []string) int {
	paths := slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return !strings.HasPrefix(arg, module) })
	slices.Sort(paths)
	return len(slices.Compact(paths))
}
