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
		"[0-9a-f]{34}|uuid|[a,]{35,36}|[|}a_]{37}": "([0-9a-f]{34}|(?i:[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})|[a,]{35,36}|[|}a_]{37})",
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
	for _, text := range []string{"32", "[a]", "[]{1}", "[z-a]{1}", "[^a]{1}", `[\d]{1}`, "[a]{0}", "[a]{2,1}", "[a]{1,}", "[a]{1024}", "[a]{1}x",
		"|", "uuid|", "|uuid", "uuid||uuid", "uuid|[a]", "uuid|uuid|uuid|uuid|uuid", "uuid|[" + strings.Repeat("a", 505) + "]{1}"} {
		if _, err := ParseShape(text); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}

func TestShapeAlternatives(t *testing.T) {
	const list = "[a-z]{3}|uuid|[|]{2}"
	for _, test := range []struct {
		text, id                      string
		alternatives, match, mayBegin bool
	}{
		{"", "x", false, true, true},
		{"[a|b]{3}", "a|b", false, true, true},
		{"[}|{]{1,2}", "}|", false, true, true},
		{"[a|uuid]{2}", "d", false, false, true},
		{list, "xyz", true, true, true},
		{list, "||", true, true, true},
		{list, "", true, false, true},
		{list, "01234567-", true, false, true},
		{list, "0123-", true, false, false},
		{list, "x|", true, false, false},
		{list, "wxyz", true, false, false},
	} {
		shape, err := ParseShape(test.text)
		again, _ := ParseShape(test.text)
		if err != nil || shape != again || shape.HasAlternatives() != test.alternatives {
			t.Errorf("%q: got %+v, %v, and then %+v", test.text, shape, err, again)
		}
		if match, mayBegin := shape.Match(test.id), shape.MayBegin(test.id); match != test.match || mayBegin != test.mayBegin {
			t.Errorf("%s on %q: Match is %v, and MayBegin %v", shape, test.id, match, mayBegin)
		}
		if n := testing.AllocsPerRun(10, func() { shape.Match(test.id) }); n != 0 {
			t.Errorf("%s on %q: %v allocations", shape, test.id, n)
		}
	}
}

// A text that is a shape without alternatives has the same meaning in every dialect.
func FuzzParseShape(f *testing.F) {
	f.Add("[a-z_-]{2,5}", "a-b")
	f.Add("[|}]{2}|uuid|[0-9]{1,3}", "12")
	f.Fuzz(func(t *testing.T, text, id string) {
		shape, err := ParseShape(text)
		if text != "" && err == nil && shape.Match(id) && (id == "" || len(id) > 1023 || !shape.MayBegin(id[:len(id)/2])) {
			t.Fatalf("%s matches %q", shape, id)
		}
		old, oldErr := Dialect{NoShapeLists: true}.ParseShape(text)
		if (oldErr == nil) != (err == nil && !shape.HasAlternatives()) || oldErr == nil && old != shape {
			t.Fatalf("%q: got %+v, %v, and without alternatives %+v, %v", text, shape, err, old, oldErr)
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
