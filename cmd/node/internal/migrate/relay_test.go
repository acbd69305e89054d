package migrate

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"holdfast/cluster/respconn"
	"holdfast/fsm"
)

func TestTrackedKeys(t *testing.T) {
	for command, want := range map[string]string{
		"GET k":                   "",
		"PUBLISH c m":             "",
		"SCRIPT LOAD s":           "",
		"EVAL_RO s 1 k":           "",
		"EXPIRE k 1":              "2 k",
		"GETEX k PERSIST":         "2 k",
		"RENAME a b":              "2 a,2 b",
		"MOVE k 3":                "2 k,3 k",
		"COPY a b REPLACE DB 1":   "2 a,2 b,1 b",
		"SORT a STORE b":          "2 a,2 b",
		"EVALSHA s 1 k argument":  "2 k,scripts,script s",
		"FCALL f 0":               "scripts",
		"FLUSHDB":                 "refused",
		"SWAPDB 0 1":              "refused",
		"FUNCTION DELETE library": "refused",

		"XREADGROUP GROUP g c STREAMS s >": "2 s",
	} {
		tx := newTransaction(requestsOf([]fsm.Call{{DB: 2, Args: respconn.Args(strings.Fields(command)...)}}), 0)
		got := string(bytes.Join(tx.members, []byte(",")))
		if tx.untrackable != nil {
			got = "refused"
		}
		if got != want {
			t.Errorf("%s: tracks %q, want %q", command, got, want)
		}
	}
}

func TestGateText(t *testing.T) {
	held := gate{gateHeld, "id", "owner.1", 750 * time.Millisecond}
	if got, err := parseGate(held.String()); got != held || err != nil {
		t.Errorf("%v becomes %v, %v", held, got, err)
	}
	for _, text := range []string{"value", "open id owner 0", "held id owner soon"} {
		if _, err := parseGate(text); err == nil {
			t.Errorf("%q passes for a gate", text)
		}
	}
}
