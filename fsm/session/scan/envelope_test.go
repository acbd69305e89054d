package scan

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestEnvelopesDoNotChangeTheUser(t *testing.T) {
	for _, test := range []struct{ path, value, want string }{
		{"@json.session.@data.user_id", `{"created":1,"session":{"user_id":7}}`, "=7"},
		{"@json.session.@data.user_id", `{}`, "none"},
		{"@json.session.@data.user_id", `{"session":"x"}`, "unreadable"},
		{"@json.session.@data.(a|b.c)", `{"session":{"b":{"c":"ann"}}}`, "=ann"},
		{"@json._data.@data.userId.value", `{"_data":{"userId":{"value":7}}}`, "=7"},
		{"@json.session.@data.user.@json.id", `{"session":{"user":"{\"id\":7}"}}`, "=7"},
		{"@json.data.@data.id_token.@jwt.sub", `{"data":{"id_token":"` + tokenOf(`{"sub":"ann"}`) + `"}}`, "=ann"},
		{"@json.session.@data.a|@json.session.@data.b", `{"session":{"b":7}}`, "=7"},
		{"@json.@data.u", `{"u":7}`, "=7"},
		{"@msgpack.1.@data.user_id", "\x93\x01\x81\xa7user_id\x07\x02", "=7"},
		{"@json.session.@data", `{"session":{"a":1,"b":{}}}`, "unreadable"},
	} {
		var s Scanner
		path, plain := mustPath(t, test.path), mustPath(t, strings.ReplaceAll(test.path, ".@data", ""))
		if !path.HasEnvelope() || plain.HasEnvelope() {
			t.Errorf("%s: HasEnvelope is %v, and %v without @data", path, path.HasEnvelope(), plain.HasEnvelope())
		}
		value := []byte(test.value)
		if got := s.Find(path, value); show(got) != test.want || !reflect.DeepEqual(got, new(Scanner).Find(plain, value)) {
			t.Errorf("%s in %s: got %+v, want %s", path, value, got, test.want)
		}
		if got, want := s.Members(path, value), s.Members(plain, value); !slices.Equal(got, want) {
			t.Errorf("%s in %s: got the members %v, want %v", path, value, got, want)
		}
		if marked := checkFencingTokens(t, path, value); marked == nil && test.want[0] == '=' {
			t.Errorf("%s: %s takes no fencing token", path, value)
		}
	}
}

func TestFencingTokensInEnvelopes(t *testing.T) {
	const path, packed = "@json.s.@data.u", "\xadholdfast_mark\xb00000000000000007"
	expand := strings.NewReplacer("#", `"holdfast_mark":"0000000000000007"`, "%", packed).Replace
	for _, test := range []struct {
		path, value, want string // want is "" if the value cannot take a token
		alone             bool
	}{
		{path, `{"c":1,"s":{"u":1},"z":{}}`, `{"c":1,"s":{"u":1,#},"z":{}}`, false},
		{path, `{"c":1,"s":{},"z":2}`, `{"c":1,"s":{#},"z":2}`, true},
		{path, `{"s":{"cart":1}}`, `{"s":{"cart":1,#}}`, false},
		{path, ` { "s" : { } } `, ` { "s" : { #} } `, true},
		{path, `{#,"s":{}}`, `{#,"s":{#}}`, true},
		{path, `{"s":{"a":1,"b":2},"s":{}}`, `{"s":{"a":1,"b":2},"s":{#}}`, true},
		{path, `{}`, "", false},
		{path, `{"s":null}`, "", false},
		{path, `{"s":[{}]}`, "", false},
		{path, `{"s":"{}"}`, "", false},
		{path, `{"s":{},"s":null}`, "", false},
		{path, `{"s":{"holdfast_mark":"the application's"}}`, "", false},
		{"@json.a.s.@data.u", `{"a":{"s":{}},"a":{}}`, "", false},
		{"@json.s.@data", `{"s":{}}`, `{"s":{#}}`, true},
		{"@json.s.@data.@json.u", `{"s":"{}"}`, "", false},
		{"@json.s.@data.a|@json.b", `{"s":{},"b":1}`, `{"s":{#},"b":1}`, true},
		{"@json.s.@data.a|@json.b", `{"b":1}`, "", false},
		{"@json.b|@json.s.@data.a", `{"s":{}}`, `{"s":{},#}`, false},
		{"@msgpack.1.@data.u|@json.u", `{}`, `{#}`, true},
		{"@msgpack.1.@data.u", "\x93\x01\x80\x02", "\x93\x01\x81%\x02", true},
		{"@msgpack.1.@data.u", "\x93\x80\x81\xa1u\x07\x80", "\x93\x80\x82\xa1u\x07%\x80", false},
		{"@msgpack.1.@data.u", "\x92\x80\x90", "", false},
		{"@msgpack.1.@data.u", "\x92\x80\xc0", "", false},
		{"@msgpack.1.@data.u", "\x80", "", false},
	} {
		var s Scanner
		path, value := mustPath(t, test.path), []byte(expand(test.value))
		if before := s.Mark(path, value); !before.Readable || before.Number != 0 {
			t.Errorf("%s in %q: got %+v", path, value, before)
		}
		marked, _ := s.WithMark(path, value, 7)
		if alone := s.Mark(path, marked).Alone; string(marked) != expand(test.want) || alone != test.alone {
			t.Errorf("%s in %q: got %q, alone %v, want %q, %v", path, value, marked, alone, expand(test.want), test.alone)
		}
	}
}

// A token in an envelope reads back, and the value decodes to the same document with one more entry in that map.
func TestFencingTokensInRandomEnvelopes(t *testing.T) {
	for seed := range uint64(400) {
		entries := randomObject(rand.New(rand.NewPCG(seed, 1)), 2)
		for size := []int{0, 14, 15, 16, 17}[seed%5]; len(entries) < size; {
			entries = append(entries, pair{fmt.Sprint("k", len(entries)), object{{MarkName, "0000000000000007"}}})
		}
		document, names := plant(rand.New(rand.NewPCG(seed, 0)), entries)
		want, _ := plant(rand.New(rand.NewPCG(seed, 0)), append(slices.Clip(entries), pair{MarkName, "8000000000000000"}))
		steps := "[" + strings.Join(names, "][") + "].@data.u"

		var spaced, compact bytes.Buffer
		json.Indent(&spaced, encodeJSON(document), " ", "\t")
		for _, value := range [][]byte{encodeJSON(document), spaced.Bytes()} {
			compact.Reset()
			err := json.Compact(&compact, checkFencingTokens(t, mustPath(t, "@json"+steps), value))
			if err != nil || !bytes.Equal(compact.Bytes(), encodeJSON(want)) {
				t.Fatalf("seed %d: %s in %s: got %s, %v", seed, steps, value, &compact, err)
			}
		}

		// encodeMsgpack writes every map as a map 16, so the second value has the envelope as a fixmap where that fits.
		values := [][]byte{encodeMsgpack(document)}
		if long := encodeMsgpack(entries); len(entries) <= 15 && len(entries) > 3 {
			values = append(values, bytes.Replace(values[0], long, append([]byte{0x80 | byte(len(entries))}, long[3:]...), 1))
		}
		for _, value := range values {
			marked := checkFencingTokens(t, mustPath(t, "@msgpack"+steps), value)
			if marked == nil || !reflect.DeepEqual(unpacked(t, marked), unpacked(t, encodeMsgpack(want))) {
				t.Fatalf("seed %d: %s in %q: got %q", seed, steps, value, marked)
			}
		}
	}
}

// unpacked returns the items of a MessagePack value and their places in its containers, regardless of their encoding.
func unpacked(t *testing.T, value []byte) []any {
	t.Helper()
	var s Scanner
	if s.decode(stage{format: formatMsgpack}, value).kind == malformed {
		t.Fatalf("%q is malformed", value)
	}
	all := []any{s.members}
	for _, it := range s.items {
		all = append(all, it.kind, it.number, it.last, string(s.bytes(it.text)))
	}
	return all
}
