package preset

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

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
		{under("a:", express(`"passport":{"user":7},"uid":8`), express(`"username":"typed"`)), ""},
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
		{under("a:", `{"userId":7,"_session":true}`), "lack the preset's SHAPE"},
	} {
		found := Detect(test.samples)
		if len(found) != 1 || !strings.Contains(found[0].Doubt, test.want) || (found[0].Doubt == "") != (test.want == "") {
			t.Errorf("%s: want the doubt %q, got %+v", test.samples, test.want, found)
		}
	}
}

func FuzzDetect(f *testing.F) {
	f.Add("sess:"+lower[:32], express(`"userId":0`), "sess:", "")
	f.Add("", "uid|i:7;", "a", "a")
	f.Fuzz(func(t *testing.T, key, value, otherKey, hint string) {
		if !strings.HasPrefix(key, hint) || !strings.HasPrefix(otherKey, hint) {
			hint = ""
		}
		for _, f := range DetectWith([]Sample{{Key: key, Value: []byte(value)}, {Key: otherKey, Value: []byte("{}")}}, Hints{Prefix: hint}) {
			if _, err := f.Preset.Path(f.Guess); f.Doubt == "" && (err != nil || f.Users == 0) {
				t.Errorf("no doubt about %+v: %v", f, err)
			}
		}
	})
}
