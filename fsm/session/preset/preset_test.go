package preset

import (
	"encoding/base64"
	"fmt"
	"os"
	"strings"
	"testing"

	"holdfast/fsm/session/scan"
)

// written returns a value that a real serializer wrote, from the scanners' fixtures.
func written(t testing.TB, language, name string) string {
	t.Helper()
	text, err := os.ReadFile("../scan/testdata/" + language + ".txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if columns := strings.Fields(line); columns[0] == name {
			value, err := base64.StdEncoding.DecodeString(columns[3])
			if err != nil {
				t.Fatal(err)
			}
			return string(value)
		}
	}
	t.Fatalf("no fixture %s", name)
	return ""
}

func TestDetect(t *testing.T) {
	const uuid = "01234567-89ab-cdef-0123-456789abcdef"
	id := func(n int) string { return strings.Repeat("a", n) }
	str := func(key, value string) Sample { return Sample{Key: key, Value: []byte(value)} }
	spring := func(context, interval string) Sample {
		fields := map[string][]byte{"maxInactiveInterval": []byte(written(t, "java", interval))}
		if context != "" {
			fields["sessionAttr:SPRING_SECURITY_CONTEXT"] = []byte(written(t, "java", context))
		}
		return Sample{Key: "spring:session:sessions:" + uuid, Fields: fields}
	}
	const passport = `{"passport":{"user":7}}`
	django, laravel := written(t, "python", "pickle5"), written(t, "php", "laravel")
	for want, samples := range map[string][]Sample{
		"":                                       {str("other", passport), str(uuid, "no JSON"), str("x", `s:1:"_token"`)},
		"express sess:  1/1/1;":                  {str("sess:a", passport), str("sess:b", `{}`), str("sess:c", `{`)},
		"fastify sess:  1/1/0;":                  {str("sess:a", `{"passport":"ann"}`), str("sess:b", `{}`)},
		"express sess:  2/0/0;":                  {str("sess:a", `{"passport":{"user":{"id":7}}}`), str("sess:b", `{"passport":{"user":{"_id":"a"}}}`), str("sess:n", "12")},
		"express sess: passport.user.sub 1/0/0;": {str("sess:a", `{"passport":{"user":{"sub":"a","name":"Ann"}}}`)},
		"express sess: user._id 1/0/0;":          {str("sess:a", `{"user":{"_id":"a"}}`)},
		"authjs user:session:  1/0/0;":           {str("user:session:"+uuid, `{"userId":"a"}`), str("user:session:by-user-id:a", "x")},
		"better-auth   1/0/0;":                   {str(id(32), `{"session":{"userId":"ann"}}`)},
		"django shop:1:django.contrib.sessions.cache  1/0/0;": {str("shop:1:django.contrib.sessions.cache"+id(32), `{"_auth_user_id": "1"}`)},
		"koa   1/0/0;": {str(uuid, passport)},
		"better-auth better-auth:  1/0/0;": {
			str("better-auth:"+id(32), `{"session":{"userId":"ann"}}`), str("better-auth:active-sessions-"+id(16), `[]`)},
		"php PHPREDIS_SESSION: user_id 1/1/0;": {str("PHPREDIS_SESSION:"+id(26), written(t, "php", "php")),
			str("PHPREDIS_SESSION:"+id(26), ""), str("PHPREDIS_SESSION:"+id(26)+"_LOCK", "host|1")},
		"php PHPREDIS_SESSION:  0/1/0;": {str("PHPREDIS_SESSION:"+id(26), "who|i:1;")},
		"laravel shop-cache-  2/0/0;laravel secret:  0/0/1;": {str("shop-cache-"+id(40), laravel), str("shop-cache-prices", `s:1:"x";`),
			str("shop-cache-"+id(40), written(t, "php", "laravel-json")), str("secret:"+id(40), `s:8:"eyJpdiI6";`)},
		"symfony sf_s id 3/1/0;": {str("sf_sa", written(t, "php", "symfony-password")), str("sf_sb", written(t, "php", "symfony-post")),
			str("sf_sc", written(t, "php", "symfony-switch")), str("sf_sd", "_sf2_attributes|a:0:{}")},
		"django :1:django.contrib.sessions.cache  1/0/0;": {
			str(":1:django.contrib.sessions.cache"+id(32), django), str(":1:django.contrib.sessions.cached_db"+id(32), django)},
		"flask session:  1/0/0;": {str("session:a", written(t, "python", "msgpack"))},
		"rails 2::  1/0/0;rails _session_id:2::  1/0/0;": {
			str("_session_id:2::"+id(64), written(t, "ruby", "rails6.1-deflated")), str("2::"+id(64), written(t, "ruby", "marshal"))},
		"scs scs:session: userID 1/0/0;":  {str("scs:session:a", written(t, "go", "scs"))},
		"gorilla session_ user_id 1/0/0;": {str("session_A", written(t, "go", "gorilla"))},
		"spring spring:session:sessions:  2/2/1;": {spring("spring", "interval"), spring("spring-string", "interval"), spring("spring", "zero"),
			spring("", "interval"), spring("spring-foreign", "interval"), str("spring:session:sessions:expires:"+uuid, "")},
	} {
		got := ""
		for _, f := range Detect(samples) {
			got += fmt.Sprintf("%s %s %s %d/%d/%d;", f.Preset.Name, f.Prefix, f.Guess, f.Users, f.None, f.Unreadable)
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestPath(t *testing.T) {
	for _, test := range []struct{ preset, user, want string }{
		{"BETTER-AUTH", "", "@json.session.userId"},
		{"django", "(@json|@pickle).u", "(@json|@pickle).u"},
		{"express", "userId|user.id", "@json.(userId|user.id)"},
		{"express", "@msgpack.u", "@msgpack.u"},
		{"scs", "userID", "@gob.Values.userID"},
		{"php", "", "preset php needs a PATH"},
		{"php", "a b", `path "@phpsession.a b": unexpected ' '`},
	} {
		p, _ := Lookup(test.preset)
		path, err := p.Path(test.user)
		if path.String() != test.want && (err == nil || !strings.HasPrefix(err.Error(), test.want)) {
			t.Errorf("%s %q: got %q, %v, want %q", test.preset, test.user, path, err, test.want)
		}
	}
	if _, ok := Lookup("cobol"); ok {
		t.Error("an unknown preset was found")
	}
}

// A password token whose user lacks the property is no logout.
func TestSymfonyTokenWithoutTheProperty(t *testing.T) {
	p, _ := Lookup("symfony")
	path, err := p.Path("nickname")
	if err != nil {
		t.Fatal(err)
	}
	if r := new(scan.Scanner).Find(path, []byte(written(t, "php", "symfony-password"))); r.Outcome != scan.Unreadable {
		t.Errorf("got %v", r.Outcome)
	}
}
