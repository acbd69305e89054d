package console

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
)

func TestCheckOrigin(t *testing.T) {
	for _, test := range []struct {
		host, path, origin, site string
		ok                       bool
	}{
		{"127.0.0.1:8001", "/api/", "http://127.0.0.1:8001", "same-origin", true},
		{"[::1]:8001", "/api/", "", "", true},
		{"LocalHost", "/api/", "", "none", true},
		{"db1:8080", "/api/", "", "", true},
		{"ops.example", "/api/", "https://ops.example", "", true},
		{"10.0.0.1:8080", "/api/", "https://ops.example", "same-origin", true}, // a proxy has replaced Host
		{"10.0.0.1:8080", "/api/", "https://other.example", "same-origin", false},
		{"10.0.0.1:8080", "/api/", "https://ops.example:8443", "same-origin", false},
		{"10.0.0.1:8080", "/assets/main.js", "https://other.example", "same-origin", true},
		{"127.0.0.1:8001", "/", "", "cross-site", true},
		{"127.0.0.1:8001", "/api/", "", "cross-site", false},
		{"127.0.0.1:8001", "/api/", "", "same-site", false},
		{"127.0.0.1:8001", "/api/", "http://127.0.0.1:3000", "", false},
		{"127.0.0.1:8001", "/api/", "null", "", false},
		{"rebound.example:8001", "/api/", "http://rebound.example:8001", "same-origin", false},
		{"127.0.0.1.rebound.example", "/", "", "", false},
		{"", "/", "", "", false},
	} {
		r := httptest.NewRequest("POST", test.path, nil)
		r.Host = test.host
		r.Header.Set("Origin", test.origin)
		r.Header.Set("Sec-Fetch-Site", test.site)
		if err := checkOrigin(r, "https://ops.example:443/holdfast", []string{"db1", ""}); (err == nil) != test.ok {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

func TestParseURL(t *testing.T) {
	for text, want := range map[string]string{"https://Ops.example/": "https://ops.example", "http://[::1]:80": "http://[::1]:80",
		"ops.example": "", "javascript://x": "", "http://u:p@a": "", "http://a?b": "", "http://:80": "",
		"http://A/B/n-1/": "http://a/B/n-1", "http://a/apis": "http://a/apis", "http://a/status/1": "http://a/status/1",
		"http://a//": "", "http://a/b/../c": "", "http://a/{b}": "", "http://a/b c": "", "http://a/%62": "", "http://a/b#c": "",
		"http://a/api/b": "", "http://a/status": ""} {
		if got, err := ParseURL(text); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
}

func TestInlineScriptIsAllowed(t *testing.T) {
	page, _ := assets.ReadFile("assets/index.html")
	hash := sha256.Sum256(regexp.MustCompile(`<script>(.*)</script>`).FindSubmatch(page)[1])
	if want := "'sha256-" + base64.StdEncoding.EncodeToString(hash[:]) + "'"; inlineScript != want {
		t.Errorf("got %s, want %s", inlineScript, want)
	}
}

func TestLogins(t *testing.T) {
	var l logins
	now, ada, bob := time.Now(), credentials{"ada", "a"}, credentials{"bob", "b"}
	adas, first := l.add(ada, now), l.add(bob, now)
	for range maxLoginsPerUser {
		l.add(bob, now.Add(time.Second))
	}
	if l.find(adas, now) != ada || l.find(first, now) == bob || l.find(adas, now.Add(loginLifetime)) == ada {
		t.Error("a login must end with its lifetime, and give way only to its own user's")
	}
	if l.add(ada, now.Add(2*loginLifetime)); len(l.byToken) != 1 {
		t.Errorf("%d logins are kept, want 1", len(l.byToken))
	}
}

func TestMask(t *testing.T) {
	policy := func(kind string) any { return []any{[]any{[]byte("app:"), []byte(kind), []byte("1")}} }
	for _, test := range []struct {
		name     string
		policies any
		want     string
	}{
		{"app:cookie", policy("fence"), "app:••••"},
		{"app:cookie", policy("evict"), "app:cookie"},
		{"app:cookie", redis.Error("NOPERM"), "••••"},
		{"sess:cookie", []any{}, "sess:••••"},
		{"a\u202eb\xff", []any{}, `"a\u202eb\xff"`},
	} {
		if got, masked := mask(test.name, test.policies); !strings.HasPrefix(got, test.want) || masked != strings.HasSuffix(test.want, "•") || masked && strings.Contains(got, "cookie") {
			t.Errorf("%+v: %q, %v", test, got, masked)
		}
	}
}

func FuzzDecode(f *testing.F) {
	for _, value := range []string{"", `{"a":[1,null,true,"x"],"a":{}}`, "[", "\xff\x00", strings.Repeat("[", 99) + strings.Repeat("]", 99), strings.Repeat("é", maxTextBytes)} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		var check func(tree, int)
		check = func(shown tree, depth int) {
			if !isText(shown.Name) || !isText(shown.Text) || depth > maxDepth {
				t.Fatalf("%q is shown as %+v at depth %d", value, shown, depth)
			}
			for _, child := range shown.Children {
				check(child, depth+1)
			}
		}
		shown := decode(value, value, maxTextBytes)
		check(shown, 0)
		if shown.Kind == "text" && !strings.HasPrefix(value, strings.TrimSuffix(shown.Text, "…")) || shown.Children != nil && !json.Valid([]byte(value)) {
			t.Errorf("%q is shown as %+v", value, shown)
		}
	})
}

// Decoded JSON is twenty times its size, so the elements of a value share one budget.
func TestElementsAreBounded(t *testing.T) {
	list := slices.Repeat([]any{[]byte("[" + strings.Repeat("0,", 30_000) + "0]")}, 20)
	all := elements("list", list, new(maxValueBytes))
	encoded, _ := json.Marshal(all)
	if last := all[len(all)-1]; len(all) != len(list) || all[0].Kind != "array" || !strings.HasSuffix(last.Text, "…") || len(encoded) > 32*maxValueBytes {
		t.Errorf("%d elements in %d bytes, the first an %s, the last %q", len(all), len(encoded), all[0].Kind, last.Text)
	}
}
