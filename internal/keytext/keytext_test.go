package keytext

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode"

	"holdfast/fsm/session"
	"holdfast/test/kit/need"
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
		"myapp2024_sess_" + id:                  "myapp2024_sess_",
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

func TestOrdinaryNamesAreShown(t *testing.T) {
	for _, name := range strings.Fields(`myapp2024 b2b k8s-prod tenant123 tenant4711 MyShopApp myShopApp2 i18n log4j 2fa s3cache web3app
		myAPI APIGateway shop-2024 eu-west-1 app_v1.2 k8s-prod-eu-central-1 myapp2024_production shop.example.com`) {
		for _, form := range []string{"%s:", "%s:sess:", "sess:%s:", "cache:%s:"} {
			if prefix := fmt.Sprintf(form, name); Prefix(prefix+id) != prefix {
				t.Errorf("a key under %s is shown as %s", prefix, Of(prefix+id))
			}
		}
		if Words(name) != name || LooksLikeID(name) {
			t.Errorf("%s is shown as %s, or looks like an id", name, Words(name))
		}
	}
	for _, text := range strings.Fields(`ERR WRONGTYPE NOMASTERLINK CLUSTERDOWN E1001 ERR404 RATE_LIMIT_EXCEEDED InvalidArgument
		4711 1234567 user123 ann.lee1990@example.com`) {
		if got := Words(text); got != text {
			t.Errorf("the error code or user id %s is shown as %s", text, got)
		}
	}
}

// sessionIDs returns an id of each usual kind.
func sessionIDs(random *rand.Rand) []string {
	const hex, base32, base62 = digits + "abcdef", digits + "abcdefghijklmnopqrstuv", digits + lowerCase + upperCase
	of := func(alphabet string, length int) string {
		id := make([]byte, length)
		for i := range id {
			id[i] = alphabet[random.IntN(len(alphabet))]
		}
		return string(id)
	}
	return []string{
		of(base62+"-_", 32), of(base62+"-_", 21), of(base62+"-_", 43), // Express, Nano ID, Flask
		of(base32, 26), of(base62+",-", 22), of(hex, 32), // PHP, whose last form Rails shares
		of(lowerCase+digits, 32), of(base62, 40), of(lowerCase+"012345", 24), // Django, Laravel, ASP.NET
		fmt.Sprintf("%s-%s-4%s-%s-%s", of(hex, 8), of(hex, 4), of(hex, 3), of(hex, 4), of(hex, 12)), // Spring
		of(base62+"+/", 32), of(hex, 12),
	}
}

// An id may begin with something like a word and a separator. That is rare, and leaves too much of it to guess.
func TestRandomIDsStayHidden(t *testing.T) {
	const few = 4
	rounds := need.Count(500, 2000)
	random := rand.New(rand.NewPCG(1, 2))
	moreThanFew := map[int]int{} // by the kind of id
	for range rounds {
		for kind, id := range sessionIDs(random) {
			most := 0
			for _, form := range []string{"%s", "app:%s", "b2b_%s", "%s:data", "%s_lock", "myapp2024:%s:data", "sess:%s:" + id} {
				key, before := fmt.Sprintf(form, id), strings.Index(form, "%")
				inWords, _, _ := strings.Cut(Words(key), Hidden)
				most = max(most, len(Prefix(key))-before, len(inWords)-before)
			}
			most = max(most, len(strings.ReplaceAll(Words(id), Hidden, "")))
			if most > len(id)/2 || len(id) >= shortestRealID && !LooksLikeID(id) {
				t.Errorf("%d characters of %s are shown, or it does not look like an id", most, id)
			}
			if most > few {
				moreThanFew[kind]++
			}
		}
	}
	for kind, n := range moreThanFew {
		if n > rounds/50 {
			t.Errorf("%d of %d ids like %s show more than %d characters", n, rounds, sessionIDs(random)[kind], few)
		}
	}
	t.Log(moreThanFew)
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
