package scan

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

func TestShapeMatchesLikeRegexp(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	for text, pattern := range map[string]string{
		"": ".*", "[0-9a-f]{36}": "[0-9a-f]{36}", "[A-Za-z0-9,-]{35,36}": "[A-Za-z0-9,-]{35,36}",
		"uuid": "(?i)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}",
	} {
		shape, err := ParseShape(text)
		if err != nil || shape.String() != text {
			t.Fatalf("%q: %v, %v", text, shape, err)
		}
		re := regexp.MustCompile("^" + pattern + "$")
		for i := range 500 {
			id := []byte([]string{"01234567-89ab-cdef-0123-456789abcdef0", strings.Repeat("a", 37)}[i%2])[:34+r.IntN(4)]
			id[r.IntN(len(id))] = "0fgF-,_\xff"[r.IntN(8)]
			if got := shape.Match(string(id)); got != re.Match(id) {
				t.Fatalf("%s on %q: got %v", shape, id, got)
			}
		}
	}
}

func TestShapeErrors(t *testing.T) {
	for _, text := range []string{"32", "[a]", "[]{1}", "[z-a]{1}", "[^a]{1}", `[\d]{1}`, "[a]{0}", "[a]{2,1}", "[a]{1,}", "[a]{1024}", "[a]{1}x"} {
		if _, err := ParseShape(text); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}

func FuzzParseShape(f *testing.F) {
	f.Add("[a-z_-]{2,5}", "a-b")
	f.Fuzz(func(t *testing.T, text, id string) {
		if shape, err := ParseShape(text); err == nil && text != "" && shape.Match(id) && (id == "" || len(id) > 1023) {
			t.Fatalf("%s matches %d bytes", shape, len(id))
		}
	})
}

func BenchmarkShapeMatch(b *testing.B) {
	for _, text := range []string{"[0-9a-f-]{36}", "uuid", "[a-z]{32}"} {
		shape, _ := ParseShape(text)
		b.Run(text, func(b *testing.B) {
			for b.Loop() {
				shape.Match("01234567-89ab-cdef-0123-456789abcdef")
			}
		})
	}
}
