package scan

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"
)

// checkGrammar compares what the scanner accepts with encoding/json.
func checkGrammar(t *testing.T, value []byte) {
	if bytes.Count(value, []byte("["))+bytes.Count(value, []byte("{")) > MaxDepth {
		return
	}
	for _, steps := range [][]step{nil, {{wildcard: true}, {wildcard: true}}} {
		var s Scanner
		if got, want := s.decode(stage{formatJSON, steps}, value).kind != malformed, json.Valid(value); got != want {
			t.Fatalf("%q: accepted = %v, want %v", value, got, want)
		}
	}
}

func FuzzJSON(f *testing.F) { fuzz(f, "json", checkGrammar) }

func TestJSONGrammar(t *testing.T) {
	const alphabet = "{}[]\",:\\u0123-+.eEtfn \n\x1f\x80"
	r := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		value := encodeJSON(randomValue(r, 2))
		value[r.IntN(len(value))] = alphabet[r.IntN(len(alphabet))]
		checkGrammar(t, value)
	}
}

func BenchmarkJSON(b *testing.B) {
	const cookie = `{"cookie":{"originalMaxAge":86400000,"expires":"2030-01-02T03:04:05.678Z","httpOnly":true,"path":"/"},`
	const user = `"passport":{"user":"ann"}}`
	cart := `"cart":[` + strings.Repeat(`{"sku":"A-1234567","title":"A thing with a rather long name","count":2},`, 25) + `null],`
	path := mustPath(b, "@json.passport.user")
	for name, text := range map[string]string{"login": cookie + user, "cart": cookie + cart + user} {
		b.Run(name, func(b *testing.B) {
			var s Scanner
			value := []byte(text)
			b.SetBytes(int64(len(value)))
			b.ReportAllocs()
			for b.Loop() {
				if s.Find(path, value).Outcome != User {
					b.Fatal("no user")
				}
			}
		})
	}
}
