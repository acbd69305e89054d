package fsm

import (
	"strings"

	"holdfast/fsm/internal/pieces"
	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// UserFinder finds the user in a value as a cluster would, for a tool that has yet to write the value there. Its zero
// value is ready for use, and a result's User is valid until the next call.
type UserFinder struct{ scanner scan.Scanner }

// InString finds the user in a string.
func (f *UserFinder) InString(rule *session.Rule, text []byte) scan.Result {
	return f.in(rule, &str{b: pieces.Append(nil, text)})
}

// InHash finds the user in a hash with the given fields.
func (f *UserFinder) InHash(rule *session.Rule, fields map[string][]byte) scan.Result {
	h := newHash()
	for _, name := range []string{rule.Field, rule.Ended} {
		if content, ok := fields[name]; ok {
			h.set(hashField{name: []byte(name), value: content})
		}
	}
	return f.in(rule, h)
}

// InDump finds the user in a payload for RESTORE. A payload that cannot be decoded is unreadable.
func (f *UserFinder) InDump(rule *session.Rule, payload []byte) scan.Result {
	v, err := readDump(payload, maxStringBytes, true)
	if err != nil {
		return scan.Result{Outcome: scan.Unreadable}
	}
	return f.in(rule, v)
}

func (f *UserFinder) in(rule *session.Rule, v value) scan.Result {
	return findUser(&f.scanner, rule, &slot{object: newObject(nil, v)})
}

// SessionOfCompanion returns the key of the Spring session whose expires: key is given, or false for any other key.
func SessionOfCompanion(rules *session.Rules, key string) (sessionKey string, ok bool) {
	for _, rule := range rules.All() {
		if _, isSpring := springNamespace(rule); !isSpring {
			continue
		}
		if id, isCompanion := strings.CutPrefix(key, rule.App+springExpires); isCompanion {
			return rule.App + id, true
		}
	}
	return "", false
}
