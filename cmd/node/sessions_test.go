package main

import (
	"strings"
	"testing"

	"holdfast/cmd/node/transfer"
	"holdfast/fsm/session/preset"
	"holdfast/fsm/wire"
)

func FuzzCLIWord(f *testing.F) {
	for _, word := range []string{"", "sess:", "a b", "a\n", `"`, `'`, `\x41`, "\x1b[2J", "é\xff\x00"} {
		f.Add(word)
	}
	f.Fuzz(func(t *testing.T, word string) {
		quoted := cliWord(word)
		words, ok := wire.SplitWords([]byte(quoted), nil)
		if !ok || len(words) != 1 || string(words[0]) != word || strings.ContainsFunc(quoted, func(r rune) bool { return r < ' ' || r > '~' }) {
			t.Errorf("%q is quoted as %q, which reads as %q", word, quoted, words)
		}
	})
}

func TestDetectReport(t *testing.T) {
	const id, passport = "0123456789abcdefghijklmnopqrstuv", `{"passport":{"user":7}}`
	for _, test := range []struct{ name, flag, prefix, value, want string }{
		{"default prefix", "", "sess:", passport, "1 with a user, 0 without, 0 unreadable\nPaste into redis-cli:\n\n    POLICY PRESET express\n"},
		{"no Passport", "", "sess:", `{"userId":7}`, "POLICY PRESET express PATH userId\n"},
		{"Passport before a guess", "", "sess:", `{"userId":7,"passport":7}`, "POLICY PRESET fastify\n"},
		{"the example", "login:", "login:", `{"user":"ada"}`, "POLICY PRESET express PREFIX login: PATH user\n"},
		{"start of the default prefix", "se", "sess:", passport, "POLICY PRESET express\n"},
		{"unknown prefix", "", "my app:", passport, "give --prefix"},
		{"named prefix", "my app:", "my app:", passport, `POLICY PRESET express PREFIX "my app:"` + "\n"},
		{"named prefix and guessed path", "p:", "p:", "uid|i:7;", "POLICY PRESET php PREFIX p: PATH uid\n"},
		{"named prefix of something else", "p:", "p:", "\xff\xfe", "no sessions of a known framework"},
		{"no user", "", "PHPREDIS_SESSION:", "who|i:7;", "POLICY PRESET php PATH NAME\n"},
		{"unreadable", "", "PHPREDIS_SESSION:", "\xff\xfe", "may be encrypted"},
	} {
		var out strings.Builder
		sampled := transfer.Sampled{Keys: 1, Samples: []preset.Sample{{Key: test.prefix + id, Value: []byte(test.value)}}}
		if err := (&detectCommand{Prefix: test.flag}).report(&out, sampled); err != nil {
			out.WriteString(err.Error())
		}
		if got := out.String(); !strings.Contains(got, test.want) || strings.Contains(got, id) {
			t.Errorf("%s: want %q and no id, got\n%s", test.name, test.want, got)
		}
	}
}
