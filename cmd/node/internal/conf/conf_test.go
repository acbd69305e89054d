package conf

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holdfast/resp/text/texttest"
)

func TestQuoting(t *testing.T) {
	for value, want := range map[string][]string{
		`a	b`: {"a", "b"}, `'a b'`: {"a b"}, `"a # b" ''`: {"a # b", ""}, `a#b`: {"a#b"}, `#a`: {"#a"}, `=a=`: {"=a="}, `:1`: {":1"}, `a\n`: {`a\n`},
		`"\x41\xZZ\n\"\\\q"`: {"AxZZ\n\"\\q"}, `'\n\'"'`: {`\n'"`}, `a"b c"`: {"ab c"}, `"${A}"`: {"${A}"},
		``: nil, `"a`: nil, `a'b`: nil, `"a"b`: nil, `"a\"`: nil, `a #b`: nil, `# a`: nil, `#`: nil, `= a`: nil, `‘a’`: nil, `${A}`: nil, "\xe9": nil,
	} {
		lines, err := Parse([]byte("# \xe9\nName " + value))
		if err != nil || len(lines) != 1 || lines[0].Name != "name" || lines[0].Number != 2 ||
			!slices.Equal(lines[0].Words, want) || (lines[0].Err != nil) != (want == nil) {
			t.Errorf("%s: got %+v, %v, want %q", value, lines, err, want)
		}
	}
}

// quote writes any bytes as one word.
func quote(word string) string {
	quoted := `"`
	for _, b := range []byte(word) {
		if b < ' ' || b > '~' || b == '"' || b == '\\' {
			quoted += fmt.Sprintf(`\x%02x`, b)
		} else {
			quoted += string(b)
		}
	}
	return quoted + `"`
}

func TestAnyValueInAnyForm(t *testing.T) {
	const alphabet = "ab #=:'\"\\\n\t$\x00\xe9"
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
		var file string
		want := make([]string, 3)
		for i := range want {
			for range random.IntN(10) {
				at := random.IntN(len(alphabet))
				want[i] += alphabet[at : at+1]
			}
			file += pick("", "\n", " # a 'comment\n") + pick("", "\t") + pick("name", "NAME") + pick(" ", "\t", " \u00a0") + quote(want[i]) + pick("\n", " \n")
		}
		for form, data := range texttest.Forms(file) {
			lines, err := Parse(data)
			if err != nil || !slices.EqualFunc(lines, want, func(l Line, value string) bool { return l.Name == "name" && slices.Equal(l.Words, []string{value}) }) {
				t.Fatalf("seed %d, %s: got %+v, %v, want %q", seed, form, lines, err, want)
			}
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("a \"b\\x41\" 'c\\'' # d\r\ne=f")
	f.Fuzz(func(t *testing.T, data string) {
		Former([]byte(data))
		lines, _ := Parse([]byte(data))
		for _, line := range lines {
			if (line.Err == nil) == (len(line.Words) == 0) || strings.Contains(line.Name, " ") {
				t.Fatalf("got %+v", line)
			}
		}
		if lines, err := Parse([]byte("name " + quote(data))); err != nil || !slices.Equal(lines[0].Words, []string{data}) {
			t.Fatalf("quoted: got %+v, %v", lines, err)
		}
	})
}
