package tools

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/transfer"
	"holdfast/fsm"
	"holdfast/fsm/session"
	"holdfast/fsm/session/preset"
	"holdfast/fsm/wire"
	"holdfast/internal/detect"
)

// report prints the plan for a sample, as holdfast sessions detect does with --prefix.
func report(out *strings.Builder, prefix string, sampled transfer.Sampled) error {
	return planRunner{Writer: out, server: keycopy.Server{URLs: make([]flagvalue.URL, 1)}}.run(sampled, sampled.Plan(detect.Answers{Prefix: &prefix}, nil))
}

func FuzzCLIWord(f *testing.F) {
	for _, word := range []string{"", "sess:", "a b", "a\n", `"`, `'`, `\x41`, "\x1b[2J", "é\xff\x00"} {
		f.Add(word)
	}
	f.Fuzz(func(t *testing.T, word string) {
		quoted := preset.Quote(word)
		words, ok := wire.SplitWords([]byte(quoted), nil)
		if !ok || len(words) != 1 || string(words[0]) != word || strings.ContainsFunc(quoted, func(r rune) bool { return r < ' ' || r > '~' }) {
			t.Errorf("%q is quoted as %q, which reads as %q", word, quoted, words)
		}
	})
}

func TestDetectReport(t *testing.T) {
	const id, passport = "0123456789abcdefghijklmnopqrstuv", `{"passport":{"user":7}}`
	const token = "e30.eyJzdWIiOiJhZGEifQ.c2ln"
	const tenant = `{"cookie":{},"user":{"email":"ada@example.org"},"account":{"id":1}}`
	for _, test := range []struct{ name, flag, prefix, value, want string }{
		{"default prefix", "", "sess:", passport, "1 with a user, 0 without, 0 unreadable\nTo protect them, paste into redis-cli:\n\n    POLICY PRESET express\n"},
		{"no signature", "", "sess:", `{"userId":7}`, "run holdfast sessions detect --apply --user-id ID --prefix sess: with the id of a login"},
		{"Passport before a guess", "", "sess:", `{"userId":7,"passport":7}`, "POLICY PRESET fastify\n"},
		{"a named prefix without a signature", "login:", "login:", `{"user":"ada"}`, "unknown (prefix login:): 1 with a user"},
		{"start of the default prefix", "se", "sess:", passport, "POLICY PRESET express\n"},
		{"unknown prefix", "", "my app:", passport, `POLICY PRESET express PREFIX "my app:"` + "\n"},
		{"unknown values", "", "my app:", `{"userId":7}`, "give --prefix"},
		{"a guest", "", "p:", "uid|i:0;", "POLICY PRESET php PREFIX p: PATH uid GUEST 0\n"},
		{"a prefix for a shell", "my app:", "my app:", `{"a":1}`, "--prefix 'my app:' with"},
		{"named prefix", "my app:", "my app:", passport, `POLICY PRESET express PREFIX "my app:"` + "\n"},
		{"named prefix and guessed path", "p:", "p:", "uid|i:7;", "POLICY PRESET php PREFIX p: PATH uid\n"},
		{"named prefix of something else", "p:", "p:", "\xff\xfe", "no sessions of a known framework"},
		{"no user", "", "PHPREDIS_SESSION:", "who|i:7;", "--user-id ID --prefix PHPREDIS_SESSION: with"},
		{"unreadable", "", "PHPREDIS_SESSION:", "\xff\xfe", "may be encrypted"},
		{"an object", "", "sess:", `{"passport":{"user":{"handle":"ada"}}}`, "--user-id ID"},
		{"Django's KEY_PREFIX", "shop:", "shop:1:django.contrib.sessions.cache", `{"_auth_user_id":"7"}`, "django PREFIX shop:1:django.contrib.sessions.cache\n"},
		{"two readings", "", "sess:", tenant, "the user may be at user.email or at account.id"},
		{"the command for the first of them", "", "sess:", tenant, "If you have checked them, paste into redis-cli:\n\n    POLICY PRESET express PATH user.email\n"},
		{"the session's id as a user", "", "sess:", `{"cookie":{},"uid":"` + id + `"}`, "0 with a user"},
		{"a flag", "", "sess:", `{"cookie":{},"uid":1,"loggedIn":true}`, "have the flag loggedIn"},
		{"an id token", "", "sess:", `{"cookie":{},"oidc":{"idToken":"` + token + `"}}`, "redis-cli:\n\n    POLICY PRESET express PATH \"oidc.idToken.@jwt.sub\"\n"},
		{"an id token beside a user", "", "sess:", `{"cookie":{},"uid":7,"id_token":"` + token + `"}`, "unreadable\nTo protect them, paste into redis-cli:\n\n    POLICY PRESET express PATH uid\n"},
		{"a name beside the login of express-openid-connect", "", "sess:", `{"header":{"iat":1},"data":{"username":"Bob","id_token":"` + token + `"}}`, "To protect them, paste into redis-cli:\n\n    POLICY PRESET express PATH \"data.id_token.@jwt.sub\"\n"},
		{"another token", "", "sess:", `{"cookie":{},"access_token":"` + token + `"}`, "--user-id ID"},
		{"an opaque token", "", "sess:", `{"cookie":{},"id_token":"opaque"}`, "--user-id ID"},
		{"encrypted values", "p:", "p:", "\xff\xfe", `POLICY SET p: SHAPE "[A-Za-z0-9_,-]{32}" FENCE 10m,all`},
		{"encrypted values on reused ids", "", "PHPREDIS_SESSION:", "\xff\xfe", `POLICY SET PHPREDIS_SESSION: SHAPE "[A-Za-z0-9_,-]{32}"` + "\n"},
		{"a record", "p:", "p:cart:", `{"uid":7}`, "may be other data"},
		{"a prefix that the keys do not show", "shop", "shop", `{"_expire":1,"_maxAge":1,"uid":7}`, "koa PREFIX shop PATH uid"},
		{"no user, and no signature", "p:", "p:", `{"views":7}`, "--user-id ID --prefix p: with"},
		{"cached_db", "", ":1:django.contrib.sessions.cached_db", `{}`, "cached_db engine"},
	} {
		var out strings.Builder
		sampled := transfer.Sampled{Keys: 1, Samples: []preset.Sample{{Key: test.prefix + id, Value: []byte(test.value)}}}
		if err := report(&out, test.flag, sampled); err != nil {
			out.WriteString(err.Error())
		}
		got := regexp.MustCompile(`(PRESET .*) SHAPE .*`).ReplaceAllString(out.String(), "$1")
		if !strings.Contains(got, test.want) && !strings.Contains(out.String(), test.want) || strings.Contains(out.String(), id) {
			t.Errorf("%s: want %q and no id, got\n%s", test.name, test.want, got)
		}
	}
}

// A preset without a SHAPE would apply to every key under the prefix.
func TestDetectPrintsNoPresetWithoutShape(t *testing.T) {
	for _, id := range []string{"1", "0a1b2c3d", "0123456789abcdef:0123456789!abcd"} {
		for _, value := range []string{`{"cookie":{},"passport":{"user":7}}`, `{"cookie":{},"uid":7,"sub":"x"}`} {
			var out strings.Builder
			report(&out, "sess:", transfer.Sampled{Keys: 1, Samples: []preset.Sample{{Key: "sess:" + id, Value: []byte(value)}}})
			if got := out.String(); strings.Contains(got, "POLICY PRESET") || !strings.Contains(got, "at least 16 characters") {
				t.Errorf("%s with %s:\n%s", id, value, got)
			}
		}
	}
}

// A fence for unreadable sessions must not take its SHAPE from a key that detect has just called other data.
func TestDetectFencesNoRecord(t *testing.T) {
	var samples []preset.Sample
	for _, id := range []string{"7", strings.Repeat("A", 24)} {
		samples = append(samples, preset.Sample{Key: "p:" + id, Value: []byte(`{"uid":7}`)})
	}
	var out strings.Builder
	report(&out, "p:", transfer.Sampled{Keys: 2, Samples: samples})
	if got := out.String(); strings.Contains(got, "    POLICY") || !strings.Contains(got, "other data") {
		t.Error(got)
	}
}

func TestDetectAdmitsUnreadableSessions(t *testing.T) {
	sampled := transfer.Sampled{Keys: 2, Samples: []preset.Sample{
		{Key: "sess:1", Value: []byte(`{"passport":{"user":7}}`)}, {Key: "sess:2", Value: []byte("U2FsdGVk")},
	}}
	for kind, value := range map[string]string{"user": "@json.passport.user", "fence": "1m", "mark": "logout"} {
		sampled.Policies = append(sampled.Policies, session.Policy{Prefix: "sess:", Kind: kind, Value: value})
	}
	var out strings.Builder
	err := report(&out, "", sampled)
	if err != nil || !strings.Contains(out.String(), "some sessions cannot be read") {
		t.Errorf("got %v\n%s", err, out.String())
	}
}

func TestDetectComparesPolicies(t *testing.T) {
	for policies, want := range map[string]string{
		"sess: user @json.passport.user fence 1m mark login":          "The policy in force fits.\n",
		"sess: user @json.passport.user fence 1m":                     "POLICY SET sess: MARK login\n",
		"sess: user @json.passport.user fence 1m,observe mark logout": "a trial is running",
		"sess: user @json.uid":                                        "POLICY PRESET express SHAPE",
		"session: user @json.passport.user":                           "for the prefix session: matches no sampled session.",
	} {
		sample := preset.Sample{Key: "sess:" + strings.Repeat("x", 32), Value: []byte(`{"passport":{"user":7}}`)}
		sampled := transfer.Sampled{Keys: 1, Samples: []preset.Sample{sample}, Partial: true} // so that a missing SHAPE is no fault
		words := strings.Fields(policies)
		for pair := range slices.Chunk(words[1:], 2) {
			sampled.Policies = append(sampled.Policies, session.Policy{Prefix: words[0], Kind: pair[0], Value: pair[1]})
		}
		var out strings.Builder
		err := report(&out, "", sampled)
		if got := out.String(); err != nil || !strings.Contains(got, want) || strings.Contains(got, "fits") != strings.Contains(want, "fits") {
			t.Errorf("%s: want %q, got %v\n%s", policies, want, err, got)
		}
	}
}

// The printed commands fit the cluster's version, and undo no choice by which the operator has made a policy safer.
func TestDetectRespectsTheCluster(t *testing.T) {
	const inToken = `{"cookie":{},"id_token":"e30.eyJzdWIiOiJhZGEifQ.c2ln"}`
	reportAt := func(version fsm.Version, policies ...session.Policy) string {
		var out strings.Builder
		sample := preset.Sample{Key: "sess:" + strings.Repeat("x", 32), Value: []byte(inToken)}
		report(&out, "", transfer.Sampled{Keys: 1, Samples: []preset.Sample{sample}, Version: version, Policies: policies})
		return out.String()
	}
	if got := reportAt(fsm.Version6); strings.Contains(got, "POLICY") || !strings.Contains(got, "cluster version 7") {
		t.Errorf("at version 6: %s", got)
	}
	got := reportAt(fsm.Version7, session.Policy{Prefix: "sess:", Kind: "user", Value: "@json.uid"},
		session.Policy{Prefix: "sess:", Kind: "mark", Value: "login"}, session.Policy{Prefix: "sess:", Kind: "fence", Value: "1h"})
	if !strings.Contains(got, `POLICY SET sess: USER "@json.id_token.@jwt.sub" SHAPE "[A-Za-z0-9_,-]{32}"`+"\n") {
		t.Errorf("with policies in force: %s", got)
	}
}

// A cluster accepts each step of a plan for its version, and a plan waits for no later version than it needs.
func TestPlansFitTheVersion(t *testing.T) {
	for value, needs := range map[string]fsm.Version{
		`{"cookie":{},"uid":7}`:                                  fsm.VersionSessionMarks,
		`{"cookie":{},"uid":0}`:                                  fsm.VersionGuests,
		`{"cookie":{},"id_token":"e30.eyJzdWIiOiJhZGEifQ.c2ln"}`: fsm.VersionJWT,
		`{"created": 1, "session": {"uid": 7}}`:                  fsm.VersionEnvelopes,
	} {
		for version := fsm.Version3; version <= fsm.LatestVersion; version++ {
			sample := preset.Sample{Key: "sess:" + strings.Repeat("a", 32), Value: []byte(value)}
			a := transfer.Sampled{Samples: []preset.Sample{sample}, Version: version, Policies: []session.Policy{}}.Plan(detect.Answers{}, nil).Applications[0]
			if a.Has(detect.OldCluster) != (version < needs) {
				t.Errorf("%s at version %d has the issues %v", value, version, a.Issues)
			}
			if a.Command == nil {
				continue
			}
			var call fsm.Call
			for _, word := range a.Command {
				call.Args = append(call.Args, []byte(word))
			}
			if err := fsm.CheckRequest(fsm.Request{Calls: []fsm.Call{call}}, version); err != nil && (a.Command[1] != "PRESET" || version < fsm.Version7) {
				t.Errorf("%s at version %d: %v", a.Command, version, err)
			}
		}
	}
}

// express-openid-connect's record of a logout at the provider looks like an anonymous session of another prefix.
func TestDetectIgnoresProviderLogouts(t *testing.T) {
	record := preset.Sample{Key: "sess:https://id.example.com/|ada", Value: []byte(`{"cookie":{"expires":2,"maxAge":1}}`)}
	session := preset.Sample{Key: "sess:" + strings.Repeat("a", 32), Value: []byte(`{"header":{"iat":1},"data":{"uid":7}}`)}
	var out strings.Builder
	err := report(&out, "", transfer.Sampled{Keys: 2, Samples: []preset.Sample{record, session}})
	if err != nil || strings.Count(out.String(), "(prefix ") != 1 {
		t.Errorf("got %v\n%s", err, out.String())
	}
}
