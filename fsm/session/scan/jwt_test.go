package scan

import (
	"encoding/base64"
	"reflect"
	"strings"
	"testing"
)

func tokenOf(claims string) string {
	return "eyJhbGciOiJSUzI1NiJ9." + base64.RawURLEncoding.EncodeToString([]byte(claims)) + "." + strings.Repeat("s", 342)
}

func TestJWT(t *testing.T) {
	padded := "h." + base64.URLEncoding.EncodeToString([]byte(`{"sub":"ada"}`)) + "."
	var s Scanner
	for token, want := range map[string]string{
		tokenOf(`{"iss":"https://id.test","sub":"auth0|7"}`):    "=auth0|7",
		tokenOf(`{"sub":"\u00e9???>>>"}`):                       "=é???>>>",
		strings.Replace(tokenOf(`{"sub":7}`), ".", `\u002e`, 1): "=7",
		padded:                          "=ada",
		tokenOf(`{"aud":"shop"}`):       "none",
		"":                              "none",
		tokenOf(`{"sub":{}}`):           "unreadable",
		tokenOf(`{"sub":"ada"`):         "unreadable",
		tokenOf(`{"sub":"ada"}`) + "..": "unreadable", // five parts, as an encrypted token has
		"opaque":                        "unreadable",
		"a.*.c":                         "unreadable",
	} {
		if got := show(s.Find(mustPath(t, "@json.id_token.@jwt.sub"), []byte(`{"id_token":"`+token+`"}`))); got != want {
			t.Errorf("%s: got %s, want %s", token, got, want)
		}
	}
}

// A scan does not depend on earlier ones, and a token never gets a fencing token, which would break its signature.
func FuzzJWT(f *testing.F) {
	f.Add([]byte(tokenOf(`{"sub":"ada","holdfast_mark":"0000000000000002"}`)))
	f.Add([]byte(tokenOf(`{"t":"` + tokenOf(`{"sub":7}`) + `"}`)))
	path := mustPath(f, "@jwt.(sub|t.@jwt.sub)")
	var used Scanner
	f.Fuzz(func(t *testing.T, value []byte) {
		if first, again := new(Scanner).Find(path, value), used.Find(path, value); !reflect.DeepEqual(first, again) {
			t.Fatalf("%v, then %v", first, again)
		}
		if marked, _ := used.WithMark(path, value, 2); marked != nil || used.Mark(path, value).Number != 0 {
			t.Fatalf("the token has a mark: %q", marked)
		}
	})
}
