package timetext

import (
	"testing"
	"time"
)

func TestDuration(t *testing.T) {
	for text, want := range map[string]string{
		"0s": "0 ms", "999ms": "999 ms", "59.9s": "59 s", "1m": "1 min", "90s": "1 min 30 s", "1h0m59s": "1 h", "90m": "1 h 30 min", "36h": "36 h",
	} {
		d, _ := time.ParseDuration(text)
		if got := Duration(d); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
