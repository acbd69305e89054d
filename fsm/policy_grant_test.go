package fsm

import (
	"fmt"
	"strings"
	"testing"
)

// A grant covers a touch if the key has the time asked for when the touch comes, and no limit needs to hear of it.
func TestGrants(t *testing.T) {
	const local, extended = "POLICY|SET|s|touch|10%,local;", "SET|s|v|EX|1;EXPIRE|s|100" // 110 s are left, from 1000 s on
	for _, test := range []struct {
		name, lines, touch string
		age                Millis
		want               bool
	}{
		{"a touch", local + extended, "EXPIRE|s|100", 0, true},
		{"at the end of the slack", local + extended, "EXPIRE|s|100", 10_000, true},
		{"after it", local + extended, "EXPIRE|s|100", 10_001, false},
		{"much less time", local + extended, "PEXPIRE|s|99999", 5000, false},
		{"a deadline", local + extended, "PEXPIREAT|s|1105000", 5000, true},
		{"a later deadline", local + extended, "EXPIREAT|s|1111", 0, false},
		{"a deadline that has passed", local + extended, "EXPIREAT|s|1100", 100_000, false},
		{"a save", local + extended, "SET|s|v|XX|PX|100000", 0, true},
		{"a save with a deadline", local + extended, "SET|s|v|EXAT|1100", 0, true},
		{"SETEX", local + extended, "SETEX|s|100|v", 0, true},
		{"a save that reads", local + extended, "SET|s|v|EX|100|GET", 0, false},
		{"a lock", local + extended, "SET|s|v|EX|100|NX", 0, false},
		{"a condition", local + extended, "EXPIRE|s|100|GT", 0, false},
		{"GETEX, which reads", local + extended, "GETEX|s|EX|100", 0, false},
		{"too much time for a number", local + extended, "PEXPIRE|s|9223372036854775807", 0, false},
		{"a policy that is not local", "POLICY|SET|s|touch|10%;" + extended, "EXPIRE|s|100", 0, false},
		{"an exception", "POLICY|SET||touch|10%,local;POLICY|SET|s|touch|10%;" + extended, "EXPIRE|s|100", 0, false},
		{"no key", local + "DEL|s", "EXPIRE|s|100", 0, false},
		{"no deadline", local + "SET|s|v", "EXPIRE|s|100", 0, false},
		{"a migration's copy", local + extended + ";SETMIGRATION||owner copied", "EXPIRE|s|100", 0, false},
		{"within the lifetime", local + "POLICY|SET|s|lifetime|2s;" + extended, "EXPIRE|s|100", 1999, true},
		{"at its end", local + "POLICY|SET|s|lifetime|2s;" + extended, "EXPIRE|s|100", 2000, false},
		{"within the slack of the idle time", local + "POLICY|SET|s|idle|8s;" + extended, "EXPIRE|s|100", 500, true},
		{"when the idle time has to be renewed", local + "POLICY|SET|s|idle|8s;" + extended, "EXPIRE|s|100", 501, false},
	} {
		m := newVersioned(Version4)
		m.do(test.lines)
		replies, _ := m.Read(m.now, 0, requestOf("GRANT||s").Calls)
		args := requestOf(test.touch).Calls[0].Args
		cmd, _ := Lookup(args)
		touch, ok := cmd.ParseTouch(args)
		if got := ok && AppendGrants(nil, replies[0])[0].Covers(touch, test.age); got != test.want {
			t.Errorf("%s: got %v, want %v", test.name, got, test.want)
		}
	}
}

func TestLocalTouchesNeedVersion4(t *testing.T) {
	for _, line := range []string{"POLICY|SET|s|touch|5%,LOCAL", "POLICY|SET|s|evict|never|touch|5%,local", "GRANT||s"} {
		if CheckRequest(requestOf(line), Version3) == nil || CheckRequest(requestOf(line), Version4) != nil {
			t.Errorf("%s does not need exactly version 4", line)
		}
	}
}

// The prefixes match every key with a policy other than 0%, also after a restore and if there are many.
func TestTouchPrefixes(t *testing.T) {
	m := newVersioned(Version4)
	m.do("POLICY|SET|plain:|touch|5%;POLICY|SET|cache:|evict|first|touch|0%;POLICY|SET|sess:|touch|5%,local;POLICY|SET|sess:a:|touch|1%,local")
	matches := func(setting, key string) bool {
		prefixes, _ := restoredFrom(t, m.Machine).Setting(setting)
		if len(prefixes) > maxPrefixes*(1+maxPrefixBytes) {
			t.Errorf("%s has %d bytes", setting, len(prefixes))
		}
		return Prefixes(prefixes).Match([]byte(key))
	}
	for key, want := range map[string][2]bool{"plain:1": {true, false}, "sess:1": {true, true}, "cache:1": {}, "sess": {}} {
		if got := [2]bool{matches(TouchSetting, key), matches(LocalTouchSetting, key)}; got != want {
			t.Errorf("%s: got %v, want %v", key, got, want)
		}
	}
	for i := range 40 {
		prefix := fmt.Sprint(i, strings.Repeat("x", 300))
		m.do("POLICY|SET|" + prefix + "|touch|5%,local")
		if !matches(LocalTouchSetting, prefix) || !matches(LocalTouchSetting, "sess:1") {
			t.Errorf("a key is not matched after %d more policies", i+1)
		}
	}
}

func TestSplitTouches(t *testing.T) {
	m := newVersioned(Version4)
	m.do("POLICY|SET|s|touch|10%;SET|s|v|EX|1;EXPIRE|s|100")
	lines := map[rune]string{'r': "GET|s", 't': "EXPIRE|s|100", 'W': "SET|s2|v|EX|100"}
	for pipeline, want := range map[string]string{"trt": "3 false", "ttW": "3 true", "Wtt": "3 true", "rW": "2 true"} {
		var group []Request
		for _, kind := range pipeline {
			group = append(group, requestOf(lines[kind]))
		}
		if got := fmt.Sprint(m.SplitTouches(func() Millis { return m.now }, group, 1000)); got != want {
			t.Errorf("%s: got %s, want %s", pipeline, got, want)
		}
	}
}
