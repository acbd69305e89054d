package scan

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// A document is nil, a bool, int64, float64, string, []any or object.
type (
	object []pair // keys may repeat
	pair   struct {
		key   string
		value any
	}
)

var (
	keys = []string{"u", "uu", "a", "a.b", "é"}
	// texts imitate a member "u" in each format.
	texts = []string{"", "ann", "4711", "u", "zöe 😀\x00<", `","u":"eve`, `";s:1:"u";s:3:"eve";}u|i:1;`, "\xa1u\xa3eve",
		"\x8c\x01u\x8c\x03eves.", "\"\x06u\"\x08eve", "t\x00\x01ut\x00\x03evex", strings.Repeat("y", 40)}
)

func randomValue(r *rand.Rand, depth int) any {
	switch n := r.IntN(6 + 4*min(depth, 1)); {
	case n == 0:
		return []any{nil, false, true, 1.5}[r.IntN(4)]
	case n < 3:
		return int64(r.Uint64()) >> r.IntN(64)
	case n < 6:
		return strings.ToValidUTF8(texts[r.IntN(len(texts))], "¡")
	case n < 7:
		list := []any{}
		for range r.IntN(4) {
			list = append(list, randomValue(r, depth-1))
		}
		return list
	}
	return randomObject(r, depth-1)
}

func randomObject(r *rand.Rand, depth int) (o object) {
	for range r.IntN(4) {
		o = append(o, pair{keys[r.IntN(len(keys))], randomValue(r, depth)})
	}
	return o
}

// plant hides a value among decoys, and returns the document and the names that lead to it.
func plant(r *rand.Rand, value any) (any, []string) {
	var names []string
	for n := r.IntN(3); n >= 0; n-- {
		name := keys[r.IntN(len(keys))]
		if n > 0 && r.IntN(3) == 0 {
			name, value = "1", []any{randomValue(r, 1), value, randomValue(r, 1)}
		} else {
			after := slices.DeleteFunc(randomObject(r, 2), func(p pair) bool { return p.key == name })
			value = slices.Concat(randomObject(r, 2), object{{name, value}}, after)
		}
		names = slices.Insert(names, 0, name)
	}
	return value, names
}

func TestRoundTrip(t *testing.T) {
	for name, encode := range encoders {
		t.Run(name, func(t *testing.T) {
			var s Scanner
			for seed := range uint64(300) {
				r := rand.New(rand.NewPCG(seed, 0))
				user, want := randomValue(r, int(seed%4/3)), "unreadable"
				switch u := user.(type) {
				case int64:
					want = "=" + strconv.FormatInt(u, 10)
				case string:
					want = "=" + u
				}
				if user == nil || user == false || user == "" {
					want = "none"
				}
				document, names := plant(r, user)
				value, text := encode(document), "@"+name+"["+strings.Join(names, "][")
				path := mustPath(t, text+"]")
				if got := show(s.Find(path, value)); got != want {
					t.Fatalf("seed %d: %s in %q: got %q, want %q", seed, path, value, got, want)
				}
				if got := s.Find(mustPath(t, text+"?]"), value); got.Outcome != None {
					t.Fatalf("seed %d: a missing key in %q: got %s", seed, value, show(got))
				}
				parent := mustPath(t, strings.TrimSuffix(text, "["+names[len(names)-1]))
				isUser := func(m Member) bool {
					return m.Name == names[len(names)-1] && m.ID == string(s.Find(path, value).User) && m.Empty == (want == "none")
				}
				if names[len(names)-1] != "1" && !slices.ContainsFunc(s.Members(parent, value), isUser) {
					t.Fatalf("seed %d: the members of %s in %q lack %s", seed, parent, value, want)
				}
				if seed < 15 {
					checkTruncations(t, path, value)
				}
			}
		})
	}
}
