//go:build long

package main

import (
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/durable"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// Every store serves every load, and each has its rates and ratios. The test does not check the figures.
func TestDurable(t *testing.T) {
	t.Parallel()
	for _, peer := range durable.Peers() {
		_, _, err := peer.Find()
		need.Met(t, peer.Name, err)
	}
	binary, err := harness.Build(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	// The data goes into the default directory, because the user nobody cannot reach the test's.
	var out strings.Builder
	err = run(options{durable: true, before: binary, sessions: 1000, rounds: 2, duration: 15 * time.Millisecond}, &out)
	if err != nil {
		t.Fatal(err)
	}
	const rates, ratios = `( \| \d+ \([\d.]+; [\d.]+\)){3} \|`, `( \| \d+\.\d\d \(\S+ to \S+\)( †)?){3} \|`
	var rows []string
	for _, way := range []string{"leader", "agent"} {
		rows = append(rows, "Holdfast's "+way+rates, "Previous build's "+way+rates, "Holdfast's "+way+" ÷ Previous build's "+way+ratios)
	}
	for _, peer := range durable.Peers() {
		title := peer.Name + ` [\d.]+`
		rows = append(rows, title+rates, "Holdfast's leader ÷ "+title+ratios, "Holdfast's agent ÷ "+title+ratios)
	}
	for _, row := range rows {
		if got := len(regexp.MustCompile(`(?m)^\| `+row).FindAllString(out.String(), -1)); got != len(durableStyles) {
			t.Errorf("%d rows like %s, want one for each style:\n%s", got, row, out.String())
		}
	}
}

func TestDurableRefusesBadOptions(t *testing.T) {
	for want, o := range map[string]options{
		"at least 500 sessions": {sessions: 499, rounds: 1},
		"nothing to run":        {sessions: 500, rounds: 1, only: regexp.MustCompile("memcached")},
	} {
		err := measureDurable("", t.TempDir(), o, io.Discard, io.Discard)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
