package main

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
)

const (
	module         = "holdfast/"
	longestSilence = 15 * time.Second
)

// event is a line of `go test -json`: see `go doc cmd/test2json`.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

// report follows one run of `go test`. It counts a test together with its subtests, which may depend on each other.
type report struct {
	out            io.Writer
	target         string
	began, printed time.Time

	packages, ended int
	running         map[string]*testPackage
	passed, failed  int
	skipped         []string
	repeats         []string // commands
}

type testPackage struct {
	path   string            // relative to the module
	output map[string][]byte // of each test that has not ended; under "", that of the package
	failed []string
}

func newReport(out io.Writer, target string, packages int) *report {
	now := time.Now()
	return &report{out: out, target: target, began: now, printed: now, packages: packages, running: map[string]*testPackage{}}
}

func (r *report) add(line []byte) {
	var e event
	if err := json.Unmarshal(line, &e); err != nil {
		e = event{Output: string(line) + "\n"}
	}
	if e.Package == "" { // the compiler's messages
		fmt.Fprint(r.out, e.Output)
		return
	}
	path := "./" + strings.TrimPrefix(e.Package, module)
	if r.running[path] == nil {
		r.running[path] = &testPackage{path: path, output: map[string][]byte{}}
	}
	p := r.running[path]
	test, _, isSubtest := strings.Cut(e.Test, "/")
	switch e.Action {
	case "output":
		p.output[test] = append(p.output[test], e.Output...)
	case "pass", "fail", "skip":
		if test == "" {
			r.endPackage(p, e)
		} else if !isSubtest {
			r.endTest(p, test, e.Action)
		}
	}
	if time.Since(r.printed) > longestSilence { // wall time: it only paces the output
		r.progress("%d tests have passed; running %s", r.passed, strings.Join(slices.Sorted(maps.Keys(r.running)), " "))
	}
}

func (r *report) endTest(p *testPackage, test, verdict string) {
	switch verdict {
	case "pass":
		r.passed++
	case "skip":
		r.skipped = append(r.skipped, p.path+" "+test)
	default:
		r.failed++
		p.failed = append(p.failed, test)
		r.out.Write(p.output[test])
	}
	delete(p.output, test)
}

func (r *report) endPackage(p *testPackage, e event) {
	delete(r.running, p.path)
	r.ended++
	if e.Action != "fail" {
		r.progress("ok    %s (%.1f s)", p.path, e.Elapsed)
		return
	}
	// After a crash or a timeout, the cause is in the output of a test that never ended.
	for _, test := range slices.Sorted(maps.Keys(p.output)) {
		r.out.Write(p.output[test])
	}
	r.progress("FAIL  %s (%.1f s)", p.path, e.Elapsed)
	repeat := fmt.Sprintf("make %s PKG=%s", r.target, p.path)
	if len(p.failed) > 0 {
		repeat += " RUN='" + strings.Join(p.failed, "|") + "'"
	}
	r.repeats = append(r.repeats, repeat)
}

func (r *report) progress(format string, args ...any) {
	r.printed = time.Now()
	fmt.Fprintf(r.out, "[%d/%d] %s\n", r.ended, r.packages, fmt.Sprintf(format, args...))
}

// summarize reports whether the run has passed. err is that of `go test`.
func (r *report) summarize(err error) (passed bool) {
	fmt.Fprintln(r.out)
	for _, test := range r.skipped {
		fmt.Fprintln(r.out, "skipped:", test)
	}
	fmt.Fprintf(r.out, "%d passed, %d failed and %d skipped in %v\n", r.passed, r.failed, len(r.skipped), time.Since(r.began).Round(time.Second))
	switch {
	case len(r.repeats) > 0:
		fmt.Fprintf(r.out, "FAIL. To repeat what failed, with the same seeds:\n    %s\n", strings.Join(r.repeats, "\n    "))
	case err != nil:
		fmt.Fprintln(r.out, "FAIL: go test:", err)
	case r.passed == 0:
		fmt.Fprintln(r.out, "FAIL: no test ran. RUN takes whole names, and tests with the build tag long need `make test-long`.")
	default:
		fmt.Fprintln(r.out, "PASS")
		return true
	}
	return false
}
