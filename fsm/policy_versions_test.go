package fsm

import (
	"strings"
	"testing"
)

// Release 0.5.0 admits these commands to the log, because it takes them for invalid and not for new. They keep its
// error texts, and its work.
func TestPolicyFormsOfVersion8InEarlierEntries(t *testing.T) {
	const formats = `unknown format "data": use one of text, json, php, phpsession, pickle, msgpack, marshal, rails, gob, java`
	const syntax = "expected uuid, [alphabet]{length} or [alphabet]{min,max}"
	for _, test := range []struct {
		v                 Version
		kind, value, want string
	}{
		{Version6, "USER", "@json.s.@data.u", `USER: path "@json.s.@data.u": ` + formats},
		{Version7, "USER", "@json.s.@data.u", `USER: path "@json.s.@data.u": ` + formats + ", jwt"},
		{Version7, "SHAPE", "[a]{1}|uuid", `SHAPE: shape "[a]{1}|uuid": ` + syntax},
		{Version3, "SHAPE", "uuid|[a]{1}", `SHAPE: shape "uuid|[a]{1}": ` + syntax},
		{Version7, "SHAPE", "[a]{1}|[b]{2}", `SHAPE: shape "[a]{1}|[b]{2}": lengths must be from 1 to 1023, the smaller first`},
		{Version7, "ACCEPT", "a", "unknown policy 'accept'. Try POLICY HELP."},
	} {
		r, m := requestOf("POLICY|SET|s|"+test.kind).with(test.value), newVersioned(test.v)
		if got := string(m.together(r)[0].Reply); got != "-ERR "+test.want+"\r\n" || m.work != 350 {
			t.Errorf("%s %s at version %d: got %q and the work %d, want %q", test.kind, test.value, test.v, got, m.work, test.want)
		}
		err := CheckRequest(r, test.v)
		if err == nil || !strings.Contains(err.Error(), "needs cluster version 8") {
			t.Errorf("%s %s before the log of version %d: got %v", test.kind, test.value, test.v, err)
		}
	}
	r := requestOf("POLICY|SET|s|SHAPE").with("[a|}]{2}")
	if got := string(newVersioned(Version7).together(r)[0].Reply); got != "+OK\r\n" || CheckRequest(r, Version7) != nil {
		t.Errorf("a | in an alphabet: got %q, %v", got, CheckRequest(r, Version7))
	}
}

func TestPolicyFormsOfVersion8InSnapshots(t *testing.T) {
	m := newVersioned(Version8)
	m.together(requestOf("POLICY|SET|s|USER|@json.s.@data.u|FENCE|1m|MARK|login|ACCEPT|a,b|SHAPE").with("[0-9]{1}|[a-z]{2}"))
	m.do(`SET|s1|{"s":{"u":7}}`)
	restored := &versioned{restoredFrom(t, m.Machine), m.v, m.now}
	for _, line := range []string{"POLICY|LIST", `SET|sab|{"s":{"u":7}};SET|sa|{"s":{"u":7}};GET|sab`, "SESSION|LIST|7"} {
		if got, want := restored.do(line), m.do(line); got != want {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
	if fileOf(t, restored.Machine) != fileOf(t, m.Machine) {
		t.Error("the snapshots differ")
	}
	if got := restored.do("SESSION|COUNT|7"); got != ":2" {
		t.Errorf("the user has %s sessions, want 2", got)
	}
}
