package preset

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holdfast/fsm/session"
	"holdfast/test/kit/need"
)

const (
	hexDigits = "0123456789abcdef"
	lower     = hexDigits + "ghijklmnopqrstuvwxyz"
	upper     = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	base64URL = lower + upper + "-_"
)

type dice struct{ *rand.Rand }

func (d dice) word(alphabet string, length int) string {
	word := make([]byte, length)
	for i := range word {
		word[i] = alphabet[d.IntN(len(alphabet))]
	}
	return string(word)
}

func (d dice) uuid() string {
	h := d.word(hexDigits, 32)
	return h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:]
}

func express(data string) string { return `{"cookie":{"originalMaxAge":null,"path":"/"},` + data + "}" }

// laravel returns a session in which the first guard has the user 1, and so on.
func laravel(guards ...string) string {
	text := func(s string) string { return fmt.Sprintf(`s:%d:"%s";`, len(s), s) }
	entries := text("_token") + text("t")
	for i, guard := range guards {
		entries += fmt.Sprintf("%si:%d;", text("login_"+guard+"_"+strings.Repeat("5", 40)), i+1)
	}
	return text(fmt.Sprintf("a:%d:{%s}", 1+len(guards), entries))
}

// store is how a framework writes a session. infix follows whatever prefix its application chooses.
type store struct {
	preset, infix, value string
	id                   func() string
}

func stores(t *testing.T, d dice) []store {
	id := func(alphabet string, length int) func() string {
		return func() string { return d.word(alphabet, length) }
	}
	return []store{
		{"express", "", express(`"passport":{"user":7}`), id(base64URL, 32)},
		{"express", "", express(`"userId":7`), d.uuid},
		{"express", ":", express(`"user":{"id":7,"name":"Ann"}`), id(hexDigits, 64)},
		{"express", ":", express(`"uid":7`), id(base64URL, 21)},
		{"fastify", "", express(`"passport":7`), id(base64URL, 32)},
		{"fastify", "", express(fastifyMetadata + `:{},"userId":7`), id(base64URL, 32)},
		{"koa", "", `{"passport":{"user":7},"_expire":1,"_maxAge":1}`, d.uuid},
		{"better-auth", "", `{"session":{"userId":"ann"}}`, id(lower+upper, 32)},
		{"authjs", "user:session:", `{"sessionToken":"t","userId":"ann","expires":"x"}`, d.uuid},
		{"php", "", "user_id|i:7;", id(hexDigits, 32)},
		{"php", "", `a:1:{s:3:"uid";i:7;}`, id(lower[:32], 26)},
		{"laravel", "", written(t, "php", "laravel"), id(lower+upper, 40)},
		{"symfony", "", written(t, "php", "symfony-password"), id(lower[:32], 26)},
		{"django", ":1:" + djangoCache, written(t, "python", "pickle5"), id(lower, 32)},
		{"flask", "", "\x82\xaa_permanent\xc3\xa8_user_id\xa17", id(base64URL, 43)},
		{"rails", ":2::", written(t, "ruby", "marshal"), id(hexDigits, 64)},
		{"scs", "", written(t, "go", "scs"), id(base64URL, 43)},
		{"gorilla", "", written(t, "go", "gorilla"), id(upper+"234567", 52)},
	}
}

// Among cached data, each application with two sessions is found beyond doubt under exactly its prefix, and nothing else is.
func TestDetectUnderAnyPrefix(t *testing.T) {
	d := dice{rand.New(rand.NewPCG(1, 2))}
	all := stores(t, d)
	for round := range need.Count(100, 500) {
		var samples []Sample
		var want []string
		chosen := map[string]store{} // keys of one length and framework cannot be split at two places, so its ids are alike
		for i := range 1 + d.IntN(3) {
			s, sessions := all[d.IntN(len(all))], 2+d.IntN(5)
			if earlier, ok := chosen[s.preset]; ok {
				s = earlier
			}
			chosen[s.preset] = s
			prefix := string(rune('x'+i)) + d.word(lower[8:]+upper+":_-. {}/\xff", d.IntN(12)) + d.word(":_-x", 1) + s.infix
			if i == 0 && d.IntN(4) == 0 && s.infix == "" {
				prefix = []string{"sess:", "session:", "session_", "PHPREDIS_SESSION:"}[d.IntN(4)]
			}
			if i == 1 && d.IntN(4) == 0 {
				prefix = "sess:admin:" + s.infix
			}
			for range sessions {
				samples = append(samples, Sample{Key: prefix + s.id(), Value: []byte(s.value)})
			}
			want = append(want, fmt.Sprint(s.preset, " ", prefix, " ", sessions))
		}
		for _, value := range []string{`{"userId":7}`, `a:1:{s:7:"user_id";i:7;}`, `{"is_permanent":true,"user_id":7}`, "12", "", "a|b", "\xff"} {
			for _, key := range []string{d.uuid(), "cache:" + d.word(hexDigits, 32), "order:" + d.uuid()} {
				samples = append(samples, Sample{Key: key, Value: []byte(value)})
			}
		}
		var got, doubts []string
		for _, f := range Detect(samples) {
			if f.Doubt == "" {
				got = append(got, fmt.Sprint(f.Preset.Name, " ", f.Prefix, " ", f.Users))
			}
			doubts = append(doubts, f.Doubt)
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("round %d: got %q, want %q; doubts: %q", round, got, want, doubts)
		}
	}
}

// Whatever ids an application makes, and however few are sampled, a finding without doubt covers its next session.
func TestPrefixHasNoPartOfAnID(t *testing.T) {
	d := dice{rand.New(rand.NewPCG(3, 4))}
	for round := range need.Count(200, 1000) {
		prefix := []string{"myapp:", "myapp_", "myapp", "a:b-", ""}[d.IntN(5)]
		alphabet := []string{hexDigits, base64URL, lower + upper + "+/"}[d.IntN(3)]
		length := []int{21, 24, 32, 36, 40, 43, 48, 64}[d.IntN(8)]
		suffix := []string{"", "", ":data"}[d.IntN(3)]
		var samples []Sample
		for range []int{1, 2, 12}[d.IntN(3)] {
			samples = append(samples, Sample{Key: prefix + d.word(alphabet, length) + suffix, Value: []byte(express(`"userId":7`))})
		}
		for _, f := range Detect(samples) {
			if !strings.HasPrefix(prefix, f.Prefix) {
				t.Errorf("round %d: got the prefix %q for %d keys like %s", round, f.Prefix, len(samples), samples[0].Key)
			}
		}
	}
}

func TestDoubts(t *testing.T) {
	d := dice{rand.New(rand.NewPCG(5, 6))}
	under := func(prefix string, values ...string) (samples []Sample) {
		for _, value := range values {
			samples = append(samples, Sample{Key: prefix + d.word(hexDigits, 32), Value: []byte(value)})
		}
		return samples
	}
	ann, guest := express(`"userId":"ann"`), express(`"userId":0`)
	for _, test := range []struct {
		samples []Sample
		want    string
	}{
		{under("a:", express(`"userId":7,"username":"ann"`)), ""},
		{under("a:", express(`"passport":{"user":7},"uid":8`), express(`"form":{"username":"typed"}`)), ""},
		{under("a:", ann, guest, guest, guest), ""},
		{under("a:", ann, guest), "may stand for guests"},
		{under("a:", guest, guest, guest), "may stand for guests"},
		{under("a:", express(`"cart":1`)), "no sampled session names a user"},
		{under("a:", ann, express(`"uid":7`)), "at userId or at uid"},
		{under("a:", ann, express(`"passport":{"user":7}`)), "or at userId"},
		{under("a:", express(`"user":{"id":7},"account":{"id":1}`)), "at user.id or at account.id"},
		{under("a:", express(`"passport":7`), express(`"passport":{"user":7}`)), "another form"},
		{under("a:", ann, "uid|i:7;"), "two frameworks"},
		{under("a:", ann, "x", "y"), "cannot be read"},
		{under("app:ann:", ann), "seems to vary"},
		{under("a:", ann, `{"userId":7,"total":3}`), "a revoke would delete"},
		{under("a:", express(`"user":"bob"`), express(`"passport":{"user":7}`)), "or at user."},
		{append(under("a:12345678", written(t, "php", "laravel")), Sample{Key: "a:secret", Value: []byte(`s:8:"eyJpdiI6";`)}), ""},
		{under("app", ann), "second browser"},
		{under("session:", `{"user_id":7}`), "other data"},
		{under("a:", `{"userId":7,"_session":true}`), ""},
		{under("a:", express(`"userId":7,"user":{"id":7,"name":"Ann","accountId":1}`)), ""},
		{under("a:", express(`"user":{"email":"a@b"},"account":{"id":1}`)), "at user.email or at account.id"},
		{under("a:", express(`"account":{"id":1}`)), "does not show that account.id"},
		{under("a:", express(`"user":{"name":"Ann"}`)), "does not show that user.name"},
		{under("a:", express(`"user":"{\"id\":7}"`)), "does not show that user is"},
		{under("a:", express(`"uid":1,"username":"ann"`), express(`"uid":1,"username":"bob"`)), "at uid or at username"},
		{under("a:", express(`"uid":1,"username":"ann"`), express(`"uid":2,"username":"ann"`)), "at uid or at username"},
		{under("a:", express(`"uid":1,"email":"a@b"`), express(`"uid":2,"email":"a@b"`)), "at uid or at email"},
		{under(":1:"+djangoCache, `{"username":"typed"}`), "does not show that username"},
		{under("a:", ann, express(`"adminId":1`)), "or at adminId"},
		{under("a:", ann, express(`"loggedIn":true`)), "have the flag loggedIn, but no user"},
		{under("a:", express(`"username":"ann","loggedin":true`), express(`"loggedin":false`)), ""},
		{under("a:", express(`"username":"ann","loggedin":false`)), "clear only the flag loggedin"},
		{under("a:", `uid|i:1;logged_in|b:1;`, `uid|i:2;`), "clear only the flag logged_in"},
		{under("a:12345678", laravel("admin")), ""},
		{under("a:12345678", laravel("web"), laravel("admin")), "at login_web_* or at login_admin_*"},
		{[]Sample{{Key: "sess:1", Value: []byte(ann)}}, "too short"},
		{append(under("sess:", ann), under("sess:0000", ann)...), "differ in length"},
		{append(under("sess:", ann), under("sess:0000", express(`"adminId":1`))...), "between them. Also, the ids of the sessions differ in length"},
		{append(under("sess:", ann), Sample{Key: "sess:" + lower[:32], Value: []byte(ann), DB: 2}), "the databases 0 and 2"},
	} {
		found := Detect(test.samples)
		if len(found) != 1 || !strings.Contains(found[0].Doubt, test.want) || (found[0].Doubt == "") != (test.want == "") {
			t.Errorf("%s: want the doubt %q, got %q in %d findings", test.samples[0].Value, test.want, found[0].Doubt, len(found))
		}
	}
}

func TestRecordsUnderSessionIDs(t *testing.T) {
	id, value := upper+upper, []byte(written(t, "go", "gorilla"))
	found := Detect([]Sample{{Key: "shop:" + id, Value: value}, {Key: "shop:draft:" + id, Value: value}})
	if len(found) != 2 || found[0].Doubt != "" || !strings.Contains(found[1].Doubt, "the same ids") {
		t.Errorf("want a doubt about shop:draft: alone, got %+v", found)
	}
}

// Values without a signature are taken for sessions because they name a user, as other records may too.
func TestSessionsWithoutSignature(t *testing.T) {
	detect := func(values map[string]string) Finding {
		var samples []Sample
		for id, value := range values {
			samples = append(samples, Sample{Key: "a:" + id, Value: []byte(value)})
		}
		return DetectWith(samples, Hints{Prefix: "a:"})[0]
	}
	first, second, third := upper+"012345", upper+"543210", upper+"/12345"
	f := detect(map[string]string{first: `{"uid":1}`, second: `{"uid":2}`, "saved-shopping-cart-of-1": `{"uid":1}`})
	if !strings.HasSuffix(f.Shape, "{32}") {
		t.Errorf("a named record has widened the SHAPE to %s", f.Shape)
	}
	f = detect(map[string]string{first: `{"sub":"1"}`, second: `{"sub":"2"}`, third: `{"staff_id":3}`})
	if len(f.Choices) != 2 {
		t.Errorf("the preset %s has not seen the second kind of login", f.Preset.Name)
	}
}

func FuzzDetect(f *testing.F) {
	f.Add("sess:"+lower[:32], express(`"userId":0`), "sess:", "")
	f.Add("", "uid|i:7;", "a", "a")
	f.Add("a:"+lower+"0123", laravel("web", "admin"), "a:", "")
	f.Add("sf_s"+lower[:26], written(f, "php", "symfony-password"), "", "")
	f.Add("2::"+strings.Repeat("a", 64), written(f, "ruby", "marshal"), "", "")
	f.Add("session:"+lower, written(f, "python", "pickle5"), "", "")
	f.Add("scs:session:"+lower, written(f, "go", "scs"), "", "")
	f.Fuzz(func(t *testing.T, key, value, otherKey, hint string) {
		if !strings.HasPrefix(key, hint) || !strings.HasPrefix(otherKey, hint) {
			hint = ""
		}
		samples := []Sample{{Key: key, Value: []byte(value)}, {Key: otherKey, Value: []byte("{}")}}
		Gaps(samples, session.Compile([]session.Policy{{Prefix: key[:len(key)/4], Kind: "user", Value: "@json.uid"}}), "7")
		for _, f := range DetectWith(samples, Hints{Prefix: hint}) {
			if _, err := f.Preset.Path(f.Guess); f.Doubt == "" && (err != nil || f.Users == 0) {
				t.Errorf("no doubt about %+v: %v", f, err)
			}
		}
	})
}
