//go:build long

package main

import (
	"errors"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestCheck(t *testing.T) {
	for _, test := range []struct {
		set  func(*options)
		want string // empty: accepted
	}{
		{func(*options) {}, ""},
		{func(o *options) { o.zones, o.archive, o.report = true, true, "page.md" }, ""},
		{func(o *options) { o.web, o.console = true, true }, ""},
		{func(o *options) { o.restart, o.before = true, "binary" }, ""},
		{func(o *options) { o.durable, o.full = true, true }, "--durable and --full cannot be combined"},
		{func(o *options) { o.restart, o.report = true, "page.md" }, "--report and --restart cannot be combined"},
		{func(o *options) { o.plain, o.before = true, "binary" }, "cannot be combined"},
		{func(o *options) { o.report, o.before = "page.md", "binary" }, "one build"},
		{func(o *options) { o.restart, o.sessions = true, -5 }, "above 0"},
		{func(o *options) { o.rounds = 0 }, "above 0"},
		{func(o *options) { o.turns = 0 }, "above 0"},
		{func(o *options) { o.duration = 0 }, "above 0"},
		{func(o *options) { o.connections = -1 }, "above 0"},
		{func(o *options) { o.full, o.sessions = true, fewDivisor-1 }, "--full needs at least"},
		{func(o *options) { o.policies, o.sessions = true, 1 }, "--policies needs at least"},
	} {
		o := options{sessions: 1000, keys: 1000, rounds: 1, turns: 1, duration: time.Second}
		test.set(&o)
		err := o.check()
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%+v: got %v, want %q", o, err, test.want)
		}
	}
}

// A mode that would first store a million sessions says at once that --only matches nothing.
func TestOnlyMatchesNothing(t *testing.T) {
	o := options{sessions: 1_000_000, rounds: 1, only: regexp.MustCompile("memcached")}
	for name, measure := range map[string]func(string, string, options, io.Writer) error{
		"capacity": measureCapacity,
		"full":     measureFull,
		"jobs":     measureJobs,
		"large":    measureLarge,
		"restart":  measureRestarts,
	} {
		if err := measure("no such binary", t.TempDir(), o, io.Discard); !errors.Is(err, errNothingToRun) {
			t.Errorf("--%s: %v", name, err)
		}
	}
}
