package session

import (
	"fmt"
	"testing"
)

func TestMatch(t *testing.T) {
	rules := Compile([]Policy{
		{"", "user", "@json.id"}, {"", "shape", "uuid"}, {"", "cap", "1"},
		{"s:", "user", "@text"}, {"s:", "lifetime", "1h"}, {"s:", "cap", "5"},
		{"s:admin:", "lifetime", "1m"},
		{"s:shop:", "user", "@json.id"}, {"s:shop:", "shape", "[0-9]{2}"},
		{"t:", "idle", "1s"},
	})
	for key, want := range map[string]string{
		"s:1":                                  `"s:" @text 3600000 5`,
		"s:admin:1":                            `"s:" @text 60000 5`,
		"s:shop:12":                            `"s:shop:" @json.id 0 0`,
		"s:shop:12_LOCK":                       `"s:" @text 3600000 5`,
		"t:1":                                  `"t:"  0 0`,
		"123e4567-e89b-12d3-a456-426614174000": `"" @json.id 0 1`,
		"cache":                                "none",
		"":                                     "none",
	} {
		got := "none"
		if r := rules.Match(key); r != nil {
			got = fmt.Sprintf("%q %s %d %d", r.App, r.User, r.Lifetime, r.Cap)
		}
		if got != want {
			t.Errorf("%q: got %s, want %s", key, got, want)
		}
	}
}

func TestCheckValue(t *testing.T) {
	for kind, values := range map[string]map[string]bool{
		"idle":  {"1ms": true, "30M": true, "3650d": true, "OFF": true, "3651d": false, "1800": false, "0s": false, "-1s": false, "1.5h": false, "1h30m": false, "s": false},
		"fence": {"10m,ALL": true, "1s,delete": true, "10m,": false, "all": false, "1s,all,delete": false},
		"cap":   {"1": true, "off": true, "0": false, "65536": false, "+1": false},
		"user":  {"@json.a": true, "a": false},
	} {
		for value, valid := range values {
			if err := CheckValue(kind, value); (err == nil) != valid {
				t.Errorf("%s %s: got %v", kind, value, err)
			}
		}
	}
}
