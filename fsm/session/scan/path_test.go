package scan

import (
	"strings"
	"testing"
)

func TestPathNames(t *testing.T) {
	value := []byte(`{"a.b":[[1]],"@x":2,"s*":3,"s1":4,"]":5,"a b":{"0":6}}`)
	for text, want := range map[string]string{
		`@json[a.b][0][0]`: "=1", `@json.a\.b.0.0`: "=1", `@json.[a.b].00`: "none", `@json[@x]`: "=2", `@json.s\*`: "=3",
		`@json.s*`: "=4", `@json[\]]`: "=5", `@json[a b][0]`: "=6", `(@php|@json).(x|(y|s1))`: "=4",
	} {
		path := mustPath(t, text)
		if got := show(new(Scanner).Find(path, value)); got != want || path.String() != text {
			t.Errorf("%s: got %s at %s, want %s", text, got, path, want)
		}
	}
}

func TestPathErrors(t *testing.T) {
	for text, want := range map[string]string{
		"": "expected a name", "user": "first step must be a format", "@json|user": "first step", "@yaml": `unknown format "yaml"`,
		"@json..a": "at offset 6", "@json.(a": "missing )", "@json[a": "missing ]", "@json.a)": "unexpected ')'",
		"@json.a*b": "* must end", `@json.a\`: "backslash", "@json.a\r\n": `unexpected '\r'`, `@json."a.b"`: "[a.b]",
		"@json.a.@data.b.@data": "@data can appear only once", "@php.a.@data.b": "@data needs the format @json or @msgpack",
		"@json.a.@json.@data": "@data must come before the second format", "@data.a": "first step", "@json.@data*": "unknown format",
		"@text.a": "follow @text", "@php.@php.@php.@php.@php": "more than 4 formats",
		"@json" + strings.Repeat(".(a|b)", 50): "more than 16 alternatives", strings.Repeat("(", 513): "longer than 512",
	} {
		if _, err := ParsePath(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func FuzzParsePath(f *testing.F) {
	f.Add(`@php.(@php|@json)[a\.b][0].c*`)
	f.Add(`(@json|@msgpack).a.@data.(0|b.@json.c)|@json.@data`)
	f.Fuzz(func(t *testing.T, text string) {
		if path, err := ParsePath(text); err == nil {
			if n := len(path.alternatives); n == 0 || n > maxAlternatives || path.String() != text {
				t.Fatalf("%d alternatives in %q", n, path)
			}
			checkFencingTokens(t, path, []byte(`{"a":[1],"b":{}}`))
		}
	})
}
