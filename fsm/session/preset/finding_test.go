package preset_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"holdfast/fsm/session"
	"holdfast/fsm/session/preset"
)

// sessions returns a session of Express for each list of entries.
func sessions(prefix string, entries ...string) (all []preset.Sample) {
	for i, entry := range entries {
		key := fmt.Sprintf("%s%c%s", prefix, 'A'+i, strings.Repeat("x7", 16)[1:])
		all = append(all, preset.Sample{Key: key, Value: []byte(`{"cookie":{},` + entry + `}`), DB: 3 * (i % 2)})
	}
	return all
}

func compile(kindsAndValues ...string) *session.Rules {
	var policies []session.Policy
	for i := 0; i < len(kindsAndValues); i += 2 {
		policies = append(policies, session.Policy{Prefix: "app:sess:", Kind: kindsAndValues[i], Value: kindsAndValues[i+1]})
	}
	return session.Compile(policies)
}

// Programs that use the released names get the results of the release.
func TestReleasedResults(t *testing.T) {
	samples := append(sessions("app:sess:", `"userId":7`, `"userId":8`, `"views":1`), preset.Sample{Key: "app:sess:cart:7", Value: []byte(`{"items":[]}`)})
	f := preset.Detect(samples)[0]
	fitting, wrong := compile("user", "@json.userId", "shape", f.Shape), compile("user", "@json.name", "shape", f.Shape)
	rule, tried := f.InForce(fitting)
	command, err := f.Command()
	short := preset.Detect([]preset.Sample{{Key: "sess:1", Value: samples[0].Value}})[0]
	rivals := preset.Detect(sessions("sess:", `"userId":7,"uid":9`))[0]
	for _, test := range []struct {
		name      string
		got, want any
	}{
		{"the finding", []any{f.Preset.Name, f.Prefix, f.Guess, f.Users, f.None, f.Recognized, f.Doubt}, "[express app:sess: userId 2 1 3 ]"},
		{"Commands", f.Commands(), "[[POLICY PRESET express PREFIX app:sess: PATH userId] [POLICY SET app:sess: SHAPE [A-Za-z0-9_,-]{32}]]"},
		{"Command", []any{strings.ToLower(strings.Join(command, " ")), err},
			"[policy set app:sess: shape [a-za-z0-9_,-]{32} preset express user @json.userid field  ended  fence 10m mark login <nil>]"},
		{"Databases", f.Databases(), "[0 3]"},
		{"WithoutUser", len(f.WithoutUser()), 2},
		{"InForce", []any{rule.Prefix, tried.Users, tried.None}, "[app:sess: 2 1]"},
		{"Try", preset.Try(wrong.Of("app:sess:"), samples).None, 3},
		{"Gaps", []int{len(f.Gaps(fitting, "")), len(f.Gaps(wrong, "")), len(preset.Gaps(samples, wrong, "7"))}, "[0 1 1]"},
		{"IsExempt", []bool{f.IsExempt(fitting), f.IsExempt(compile("fence", "off"))}, "[false true]"},
		{"the keys", []bool{f.HasNeighbours(samples), f.IsNamedForSessions(), f.IsFaint(), f.SeemsOtherData()}, "[true true false false]"},
		{"FitsNoShape", []bool{f.FitsNoShape(), short.FitsNoShape()}, "[false true]"},
		{"ShapeOfIDs", preset.ShapeOfIDs("app:sess:", samples), f.Shape},
		{"Choices", []any{len(rivals.Choices), rivals.Doubt != ""}, "[2 true]"},
		{"Fields", slices.Sorted(slices.Values(preset.Fields())), "[maxInactiveInterval sessionAttr:SPRING_SECURITY_CONTEXT]"},
		{"Quote", preset.Quote("a b\"\\\n\xffé\ufffd"), `"a b\x22\x5c\x0a\xff\xc3\xa9\xef\xbf\xbd"`},
	} {
		if got, want := fmt.Sprint(test.got), fmt.Sprint(test.want); got != want {
			t.Errorf("%s: got %s, want %s", test.name, got, want)
		}
	}
}
