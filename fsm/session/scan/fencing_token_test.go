package scan

import (
	"bytes"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"
)

// checkFencingTokens writes a fencing token into a value twice. The tokens read back, the second takes the place of the first, and the user
// stays. It returns the value with the token, or nil if the value can take no token.
func checkFencingTokens(t *testing.T, path Path, value []byte) []byte {
	t.Helper()
	var s Scanner
	original, user := bytes.Clone(value), show(s.Find(path, value))
	first, _ := s.WithMark(path, value, 7)
	if !bytes.Equal(value, original) {
		t.Fatalf("%s: %q was changed in place", path, original)
	}
	if first == nil {
		return nil
	}
	second, _ := s.WithMark(path, first, 1<<63)
	if a, b := s.Mark(path, first), s.Mark(path, second); a.Number != 7 || b.Number != 1<<63 || len(first) != len(second) {
		t.Fatalf("%s: %q has the fencing tokens %+v and %+v", path, value, a, b)
	}
	if got := show(s.Find(path, second)); got != user {
		t.Fatalf("%s: %q names %s, and %s with a fencing token", path, value, user, got)
	}
	return second
}

func TestFencingTokensInRealValues(t *testing.T) {
	for _, f := range fixtures(t) {
		markable := !strings.HasPrefix(f.path.String(), "@java") && !strings.HasSuffix(f.name, "-deflated")
		if marked := checkFencingTokens(t, f.path, f.value); (marked != nil) != markable {
			t.Errorf("%s: got %q", f.name, marked)
		}
	}
}

func TestFencingTokensInRandomValues(t *testing.T) {
	for _, name := range []string{"json", "phpsession", "pickle", "msgpack", "marshal", "gob"} {
		for seed := range uint64(200) {
			r := rand.New(rand.NewPCG(seed, 0))
			document, names := plant(r, "ann")
			for i := range []int{0, 11, 14, 119, 126}[seed%5] { // around where a count takes more bytes
				document = append(document.(object), pair{fmt.Sprint("k", i), "holdfast_mark 0000000000000007"})
			}
			path := mustPath(t, "@"+name+"["+strings.Join(names, "][")+"]")
			if checkFencingTokens(t, path, encoders[name](document)) == nil {
				t.Fatalf("%s, seed %d: no fencing token in %q", name, seed, encoders[name](document))
			}
		}
	}
}

// The formats' own decoders find the application's entries and the fencing token. The frameworks' tests show that for the others.
func TestFencingTokensForDecoders(t *testing.T) {
	type user struct{ Name string }
	type scs struct {
		Deadline time.Time
		Values   map[string]any
	}
	gob.Register(user{})
	const mark = "8000000000000000"
	long := strings.Repeat("x", 300)
	for _, test := range []struct {
		path        string
		value, want any
	}{
		{"@json.u", map[string]any{}, map[string]any{MarkName: mark}},
		{"@json.u", map[string]any{"u": "}"}, map[string]any{"u": "}", MarkName: mark}},
		{"@gob.u", map[any]any{}, map[any]any{MarkName: mark}},
		{"@gob.u", map[any]any{"u": long[:80]}, map[any]any{"u": long[:80], MarkName: mark}},
		{"@gob.u", map[any]any{1: long, "o": user{"ann"}}, map[any]any{1: long, "o": user{"ann"}, MarkName: mark}},
		{"@gob.Values.u", scs{time.Unix(1, 0).UTC(), map[string]any{"o": user{"ann"}}},
			scs{time.Unix(1, 0).UTC(), map[string]any{"o": user{"ann"}, MarkName: mark}}},
	} {
		var encoded bytes.Buffer
		got, path := reflect.New(reflect.TypeOf(test.value)), mustPath(t, test.path)
		var err error
		if strings.HasPrefix(test.path, "@json") {
			json.NewEncoder(&encoded).Encode(test.value)
			err = json.Unmarshal(checkFencingTokens(t, path, encoded.Bytes()), got.Interface())
		} else {
			gob.NewEncoder(&encoded).Encode(test.value)
			err = gob.NewDecoder(bytes.NewReader(checkFencingTokens(t, path, encoded.Bytes()))).DecodeValue(got)
		}
		if err != nil || !reflect.DeepEqual(got.Elem().Interface(), test.want) {
			t.Errorf("%s: got %v, %v, want %v", test.path, got.Elem(), err, test.want)
		}
	}
}

func TestFencingTokenCases(t *testing.T) {
	const entry = `"holdfast_mark":"0000000000000007"`
	for _, test := range []struct {
		path, value string
		want        Mark
		markable    bool
	}{
		{"@json.u", `{` + entry + `}`, Mark{Readable: true, Number: 7, Alone: true}, true},
		{"@json.u", `{"_permanent":true,` + entry + `}`, Mark{Readable: true, Number: 7, Alone: true}, true},
		{"@json.u", `{` + entry + `,"cart":{"a":1}}`, Mark{Readable: true, Number: 7}, true},
		{"@phpsession.u", `holdfast_mark|s:16:"0000000000000007";`, Mark{Readable: true, Number: 7, Alone: true}, true},
		{"@json.u", `{"cart":{` + entry + `}}`, Mark{Readable: true}, true},
		{"@json.u", `{"holdfast_mark":"the application's"}`, Mark{Readable: true}, false},
		{"@json.0", `[1]`, Mark{Readable: true}, false},
		{"@json.u", `{` + entry, Mark{}, false},
		{"@pickle.0.u", "\x80\x04}K\x02\x86.", Mark{Readable: true}, false}, // ({}, 2)
		{"@text", "ann", Mark{}, false},
	} {
		path := mustPath(t, test.path)
		got := new(Scanner).Mark(path, []byte(test.value))
		got.Work = 0
		if markable := checkFencingTokens(t, path, []byte(test.value)) != nil; got != test.want || markable != test.markable {
			t.Errorf("%s: got %+v, markable %v", test.value, got, markable)
		}
	}
}

func TestReasons(t *testing.T) {
	const laravel = "@php.(@php|@json).u"
	for _, test := range []struct {
		path, value string
		want        Reason
	}{
		{"@json.u", "17", Stray}, {"@msgpack.u", "-1.5", Stray}, {laravel, "a:0:{}", Stray},
		{"@json.u", `"encrypted"`, Unfit}, {"@json.u", `{"u":{}}`, Unfit},
		{"@json.u", "", Malformed}, {laravel, `s:8:"eyJpdiI6";`, Malformed},
	} {
		if got := new(Scanner).Find(mustPath(t, test.path), []byte(test.value)); got.Reason != test.want {
			t.Errorf("%s at %s: got %+v, want %d", test.value, test.path, got, test.want)
		}
	}
}
