package keytext

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode"

	"holdfast/fsm/session"
)

const id = "Zk3Qx9Lm2Vb7Rt5Yw8Nc4Hd6Jf1Gs0Pa"

func TestPrefix(t *testing.T) {
	for key, want := range map[string]string{
		"sess:" + id:                            "sess:",
		"sess:shop:" + id:                       "sess:shop:",
		"myApp:v2:" + id:                        "myApp:v2:",
		"PHPREDIS_SESSION:" + id:                "PHPREDIS_SESSION:",
		"spring:session:sessions:" + id:         "spring:session:sessions:",
		":1:django.contrib.sessions.cache" + id: ":1:django.contrib.sessions.",
		"laravel_database_laravel_cache_" + id:  "laravel_database_laravel_cache_",
		"sess:{" + id + "}":                     "sess:",
		"sess:" + id + ":lock":                  "sess:",
		id + ":data":                            "",
		id:                                      "",
		"sess:ada":                              "sess:",
		"sess:qwhzkr:lock":                      "sess:",
		"app:k3x9q:lock":                        "app:",
		"app:deadbeef:lock":                     "app:",
		"app:4711:lock":                         "app:",
		"correct-horse-battery-staple":          "correct-horse-",
		"a:\x1b[2J:b":                           "a:",
		"\xff\x00:a":                            "",
		"":                                      "",
	} {
		if got := Prefix(key); got != want {
			t.Errorf("%q: got %q, want %q", key, got, want)
		}
		if got, want := Of(key), want+Hidden+session.HandleOf([]byte(key)).String(); got != want {
			t.Errorf("%q: got %q, want %q", key, got, want)
		}
	}
}

// Whatever their form and place, random ids keep at least two thirds of their characters hidden.
func TestRandomIDsStayHidden(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	b := make([]byte, 24)
	for range 1000 {
		random.Read(b)
		uuid := fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:16])
		for _, id := range []string{base64.RawURLEncoding.EncodeToString(b), base64.StdEncoding.EncodeToString(b), fmt.Sprintf("%x", b[:6]), uuid} {
			for _, form := range []string{"%s", "app:%s", "app_%s", "%s:data", "app:%s:data"} {
				key := fmt.Sprintf(form, id)
				if shown := len(Prefix(key)) - strings.Index(form, "%"); shown > len(id)/3 {
					t.Errorf("%s is shown as %s", key, Of(key))
				}
			}
			if shown := alphanumeric.FindAllString(Words(id), -1); len(strings.Join(shown, "")) > len(id)/2 {
				t.Errorf("%s is shown as %s", id, Words(id))
			}
		}
	}
}

func TestTextsAroundKeys(t *testing.T) {
	if got, want := Words("dump-2027/"+id+".json"), "dump-2027/"+Hidden+".json"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, reply := range []string{
		"NOPERM User shop has no permissions to access the '%s' key",
		"NOGROUP No such key '%s' or consumer group 'g'",
		"NOGROUP No such consumer group 'g' for key name '%s'",
	} {
		key := "sess:'" + id
		if got, want := InError(fmt.Sprintf(reply, key)), fmt.Sprintf(reply, Of(key)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got, want := InError("ERR unknown command 'dump', with args beginning with: '"+id+"'"), "ERR unknown command 'dump'"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func FuzzOf(f *testing.F) {
	f.Add("sess:" + id)
	f.Add("a:\x00\xff\u202e:b")
	f.Fuzz(func(t *testing.T, key string) {
		isOdd := func(r rune) bool { return r > unicode.MaxASCII || !unicode.IsGraphic(r) }
		if prefix := Prefix(key); !strings.HasPrefix(key, prefix) || len(prefix) > maxPrefixBytes || strings.ContainsFunc(prefix, isOdd) {
			t.Errorf("%q has the prefix %q", key, prefix)
		}
	})
}
