package detect

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"holdfast/fsm/session"
	"holdfast/test/kit/need"
)

const (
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

// written returns a value that a real serializer wrote, from the scanners' fixtures.
func written(t testing.TB, language, name string) string {
	t.Helper()
	text, err := os.ReadFile("../../fsm/session/scan/testdata/" + language + ".txt")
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

// planFor returns the plan for some samples under policies, which are given as prefix, kind and value.
func planFor(samples []Sample, answers Answers, policies ...string) Plan {
	store := Store{Version: versionEnvelopes}
	for words := range slices.Chunk(policies, 3) {
		store.Policies = append(store.Policies, session.Policy{Prefix: words[0], Kind: words[1], Value: words[2]})
	}
	store.Rules = session.Compile(filter(store.Policies, func(p session.Policy) bool { return session.IsKind(p.Kind) }))
	return Survey(samples, store.Rules, answers).Decide(store)
}

// failures returns the codes of the issues that leave sessions unprotected, except that they are outside all policies.
func failures(p Plan) string {
	var codes []string
	for _, i := range filter(allIssues(p), func(i Issue) bool { return i.Fails() && i.Code != Outside }) {
		codes = append(codes, i.Name)
	}
	return strings.Join(codes, " ")
}

func (d dice) under(prefix string, values ...string) (samples []Sample) {
	for _, value := range values {
		samples = append(samples, Sample{Key: prefix + d.word(hexDigits, 32), Value: []byte(value), Expires: true})
	}
	return samples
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
		{"aiohttp", "", `{"created": 1, "session": {"user_id": 7}}`, id(hexDigits, 32)},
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
		for _, a := range planFor(samples, Answers{}).Applications {
			if !a.Blocks() {
				got = append(got, fmt.Sprint(a.Name, " ", a.Prefix, " ", a.Users))
			}
			doubts = append(doubts, a.Doubt())
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("round %d: got %q, want %q; doubts: %q", round, got, want, doubts)
		}
	}
}

// Whatever ids an application makes, and however few are sampled, a prefix has no part of an id. With a dozen sessions, one
// that is not questioned is also complete.
func TestPrefixIsExact(t *testing.T) {
	d := dice{rand.New(rand.NewPCG(3, 4))}
	for round := range need.Count(400, 4000) {
		prefix := []string{"myapp:", "myapp_", "myapp", "a:b-", "shop:web", ""}[d.IntN(6)]
		alphabet := []string{hexDigits, base64URL, lower + upper + "+/"}[d.IntN(3)]
		length := []int{21, 24, 29, 30, 32, 36, 40, 43, 48, 64}[d.IntN(10)]
		suffix := []string{"", "", ":data"}[d.IntN(3)]
		var samples []Sample
		for range []int{1, 2, 12}[d.IntN(3)] {
			samples = append(samples, Sample{Key: prefix + d.word(alphabet, length) + suffix, Value: []byte(express(`"userId":7`))})
		}
		for _, a := range planFor(samples, Answers{}).Applications {
			isShort := a.Prefix != prefix && len(samples) == 12 && !a.Blocks() && prefix != "a:b-"
			if !strings.HasPrefix(prefix, a.Prefix) || isShort {
				t.Errorf("round %d: got the prefix %q for %d keys like %s", round, a.Prefix, len(samples), samples[0].Key)
			}
		}
	}
}

func TestIssues(t *testing.T) {
	d := dice{rand.New(rand.NewPCG(5, 6))}
	ann, guest := express(`"userId":"ann"`), express(`"userId":0`)
	elsewhere := Sample{Key: "sess:" + lower[:32], Value: []byte(ann), DB: 2}
	gorilla := []byte(written(t, "go", "gorilla"))
	for _, test := range []struct {
		samples []Sample
		want    string
	}{
		{d.under("a:", express(`"userId":7,"username":"ann"`)), ""},
		{d.under("a:", express(`"passport":{"user":7},"uid":8`), express(`"form":{"username":"typed"}`)), ""},
		{d.under("a:", ann, guest, guest, guest), ""},
		{d.under("a:", ann, guest), "maybe-guest"},
		{d.under("a:", guest, guest, guest), "maybe-guest"},
		{d.under("a:", express(`"cart":1`)), "no-user"},
		{d.under("a:", express(`"account":{"id":1}`)), "no-user"},
		{d.under("a:", express(`"user":{"name":"Ann"}`)), "no-user"},
		{d.under("a:", ann, express(`"uid":7`)), "missed-login"},
		{d.under("a:", ann, express(`"passport":{"user":7}`)), "missed-login"},
		{d.under("a:", ann, express(`"adminId":1`)), "missed-login"},
		{d.under("a:", ann, express(`"loggedIn":true`)), "missed-login"},
		{d.under("a:", express(`"userId":7,"uid":8`)), "rival-paths"},
		{d.under("a:", express(`"user":{"id":7},"account":{"id":1}`)), ""},
		{d.under("a:", express(`"userId":7,"user":{"id":7,"name":"Ann","accountId":1}`)), ""},
		{d.under("a:", express(`"user":{"email":"a@b"},"account":{"id":1}`)), "rival-paths"},
		{d.under("a:", express(`"user":"Ann Lee"`)), "maybe-name"},
		{d.under("a:", express(`"user":"Ann"`)), "maybe-name"},
		{d.under("a:", express(`"username":"ann"`)), "maybe-name"},
		{d.under("a:", express(`"user":"ann"`)), ""},
		{d.under("a:", express(`"user":"ann","memberNo":7`)), "rival-paths"},
		{d.under("a:", express(`"username":"ann@example.org"`)), ""},
		{d.under("a:", express(`"uid":1,"username":"ann"`), express(`"uid":1,"username":"bob"`)), "shared-id"},
		{d.under("a:", express(`"uid":1,"username":"ann"`), express(`"uid":2,"username":"ann"`)), "rival-paths"},
		{d.under("a:", express(`"uid":1,"email":"a@b"`), express(`"uid":2,"email":"a@b"`)), "rival-paths"},
		{d.under("a:", express(`"id_token":`+entraToken)), "rival-paths"},
		{d.under("a:", express(`"passport":7`), express(`"passport":{"user":7}`)), "other-form"},
		{d.under("a:", ann, "uid|i:7;"), "two-frameworks"},
		{d.under("a:", ann, "x", "y"), "other-form"},
		{d.under("app:ann:", ann), "unclear-prefix"},
		{d.under("app", ann), "unclear-prefix"},
		{d.under("a:", ann, `{"userId":7,"total":3}`), "other-records"},
		{d.under("session:", `{"user_id":7}`), "unsigned"},
		{d.under("a:", `{"userId":7,"_session":true}`), ""},
		{d.under(":1:"+djangoCache, `{"username":"typed"}`), "no-user"},
		{d.under("a:", express(`"user":"ann","loggedin":true`), express(`"loggedin":false`)), ""},
		{d.under("a:", express(`"user":"ann","loggedin":false`)), "flag-logout"},
		{d.under("a:", `uid|i:1;logged_in|b:1;`, `uid|i:2;`), "flag-logout"},
		{d.under("a:12345678", laravel("admin")), ""},
		{d.under("a:12345678", laravel("web"), laravel("admin")), "missed-login"},
		{append(d.under("a:12345678", written(t, "php", "laravel")), Sample{Key: "a:secret", Value: []byte(`s:8:"eyJpdiI6";`)}), ""},
		{[]Sample{{Key: "sess:1", Value: []byte(ann)}}, "no-shape"},
		{[]Sample{{Key: "sess:0a1b2c3d", Value: []byte(ann)}}, "short-ids"},
		{append(d.under("sess:", ann), d.under("sess:0000", ann)...), "mixed-ids"},
		{append(d.under("sess:", ann), elsewhere), "databases"},
		{[]Sample{{Key: "shop:" + upper + upper, Value: gorilla}, {Key: "shop:draft:" + upper + upper, Value: gorilla}}, "maybe-other-data"},

		// No issue hides another.
		{slices.Concat(d.under("sess:", ann, guest), d.under("sess:0000", express(`"adminId":1`)), []Sample{elsewhere}),
			"mixed-ids databases maybe-guest missed-login"},
	} {
		if got := failures(planFor(test.samples, Answers{})); got != test.want {
			t.Errorf("%s: got the issues %q, want %q", test.samples[0].Value, got, test.want)
		}
	}
}

// entraToken has the claims sub, which is pairwise, and oid.
var entraToken = `"e30.` + base64.RawURLEncoding.EncodeToString([]byte(`{"sub":"pairwise","oid":"5b1f0c3e"}`)) + `.c2ln"`

func TestNamedLogins(t *testing.T) {
	d := dice{rand.New(rand.NewPCG(7, 8))}
	hono := d.under("session:", `{"_data":{"who":{"value":"4711"}},"_id":"$"}`, `{"_data":{},"_id":"$"}`)
	for i, s := range hono {
		hono[i].Value = []byte(strings.Replace(string(s.Value), "$", s.Key[len("session:"):], 1))
	}
	spring := d.under("s:", "")
	spring[0].Value, spring[0].Fields = nil, map[string][]byte{"maxInactiveInterval": []byte(written(t, "java", "interval")), "sessionAttr:who": []byte("ada7")}
	counters := d.under("a:", slices.Repeat([]string{express(`"views":7`)}, MaxDevices+1)...)
	for _, test := range []struct {
		name          string
		samples       []Sample
		users, policy string
		want          string // the planned path, or the issues
	}{
		{"any name", d.under("a:", express(`"piloto":7`)), "7", "", "@json.piloto"},
		{"a name with a number", d.under("a:", express(`"customer_auth_id:12":7`)), "7", "", "@json.customer_auth_id:*"},
		{"a name with punctuation", d.under("a:", express(`"a.b]":[7]`)), "7", "", `@json.[a.b\]].0`},
		{"a record in a string", d.under("a:", express(`"who":"{\"key\":7}"`)), "7", "", "@json.who.@json.key"},
		{"a token", d.under("a:", express(`"id_token":`+entraToken)), "5b1f0c3e", "", "@json.id_token.@jwt.oid"},
		{"a token under a policy", d.under("a:", express(`"t":`+entraToken)), "5b1f0c3e", "@json.t.@jwt.sub", "second-id"},
		{"a second id of the same logins", d.under("a:", express(`"uid":1,"username":"ann"`), express(`"uid":2,"username":"bob"`)), "ann bob", "@json.uid", "second-id"},
		{"an envelope", hono, "4711", "", "@json._data.@data.who.value"},
		{"a bare id", d.under("session:", "ada7"), "ada7", "", "@text"},
		{"a field of a hash", spring, "ada7", "", "@text"},
		{"a second login", d.under("a:", express(`"uid":7`), express(`"pilotId":7000`)), "7000", "@json.uid", "@json.(uid|pilotId)"},
		{"a second login with a user's id", d.under("a:", express(`"uid":7`), express(`"adminId":7`)), "7", "@json.uid", "@json.(uid|adminId)"},
		{"a policy that reads a company", d.under("a:", express(`"org":1,"uid":7`), express(`"org":1,"uid":8`)), "7", "@json.org", "@json.uid"},
		{"a company with the same id", d.under("a:", express(`"piloto":1,"org":1`)), "1", "", "ambiguous-id"},
		{"two logins", d.under("a:", express(`"piloto":1,"org":1`), express(`"piloto":2,"org":1`)), "1 2", "", "@json.piloto"},
		{"counters", append(d.under("a:", express(`"piloto":7`)), counters...), "7", "", "@json.piloto"},
		{"only counters", counters, "7", "", "no-user unknown-id"},
		{"a counter beside a policy", d.under("a:", express(`"uid":1`), express(`"views":7`)), "7", "@json.uid", "ambiguous-id"},
		{"a company", d.under("a:", express(`"uid":7,"org":4711`), express(`"uid":8,"org":4711`)), "4711", "", "ambiguous-id"},
		{"an order beside the framework's entry", d.under("a:", express(`"passport":{"user":4711},"lastOrder":4712`)), "4712", "", "ambiguous-id"},
		{"two addresses beside the framework's entry", d.under("a:", express(`"passport":{"user":1},"mail":"a@b"`), express(`"passport":{"user":2},"mail":"c@d"`)),
			"a@b c@d", "", "@json.mail"},
		{"the same id twice", d.under("a:", express(`"piloto":1,"org":1`)), "1 1", "", "ambiguous-id"},
		{"a token for a password reset", d.under("reset:", `{"uid":4711}`), "4711", "", "maybe-other-data"},
		{"a prefix with the id", append(d.under("t4711:session:", `{"who":4711}`), d.under("t5000:session:", `{"who":5000}`)...), "4711", "", "unclear-prefix"},
		{"one key without a separator", d.under("appsess", `{"who":4711}`), "4711", "", "unclear-prefix"},
		{"an envelope that is null", d.under("session:", `{"data":{"who":4711},"exp":1}`, `{"data":null,"exp":1}`), "4711", "", "@json.data.@data.who"},
		{"a bare number", d.under("session:", "4711", "ann"), "4711", "", "@text"},
		{"nobody's id", d.under("a:", express(`"uid":7`)), "8", "", "unknown-id"},
		{"a session's id", hono, hono[0].Key[len("session:"):], "", "no-user unknown-id"},
		{"an order", d.under("order:", `{"uid":4711}`), "4711", "", "maybe-other-data"},
		{"an order beside sessions", append(d.under("order:", `{"uid":4711}`), d.under("websession:", `{"who":4711}`)...), "4711", "", "@json.who"},
		{"records beside encrypted sessions", append(d.under("sess:", `{"uid":4711}`), d.under("sess:0000", "\xff\xfe")...), "4711", "", "other-records"},
	} {
		var policies []string
		if test.policy != "" {
			policies = []string{"a:", "user", test.policy}
		}
		plan := planFor(test.samples, Answers{Users: strings.Fields(test.users)}, policies...)
		got := failures(plan)
		if got == "" {
			a := plan.Applications[0]
			got = a.Preset.fullPath(a.Path)
		}
		if got != test.want {
			t.Errorf("%s: got %s, want %s", test.name, got, test.want)
		}
	}
}

// A policy for aiohttp that has its mark outside the envelope drops logins, or lets late writes pass.
func TestLostMarkIsMoved(t *testing.T) {
	samples := dice{rand.New(rand.NewPCG(1, 1))}.under("a:", `{"created": 1, "session": {"who": 7}}`)
	plan := planFor(samples, Answers{}, "a:", "user", "@json.session.who", "a:", "shape", "[0-9a-f]{32}", "a:", "fence", "1h", "a:", "mark", "logout")
	got := plan.Applications[0].Command.String()
	if gaps := plan.Gaps(); len(gaps) != 1 || gaps[0].Code != LostMark || got != `POLICY SET a: USER "@json.session.@data.who"` {
		t.Errorf("got %s, and the gaps %v", got, gaps)
	}
}

// Each framework's entry is complete, and recognizes a session that the framework has written.
func TestFrameworks(t *testing.T) {
	all := stores(t, dice{rand.New(rand.NewPCG(1, 2))})
	for _, f := range frameworks {
		isTested := f.Field != "" || slices.ContainsFunc(all, func(s store) bool { return s.preset == f.Name })
		hasIDs := f.Shape == "uuid" || len(f.idLengths) > 0
		preset, _ := Lookup(f.Name)
		hasPath := preset.User != "" || len(preset.Guesses) > 0
		if f.signature == nil && f.proof == nil || !hasIDs || !hasPath || !isTested || f.probe("", f.Shape).Path.String() == "" {
			t.Errorf("%s needs a signature, the form of its ids, a valid path, and a session in the function stores", f.Name)
		}
	}
}

func FuzzPlan(f *testing.F) {
	f.Add("sess:"+lower[:32], express(`"userId":0`), "sess:", "", "0")
	f.Add("", "uid|i:7;", "a", "a", "7")
	f.Add("a:"+lower+"0123", laravel("web", "admin"), "a:", "", "2")
	f.Add("sf_s"+lower[:26], written(f, "php", "symfony-password"), "", "", "")
	f.Add("2::"+strings.Repeat("a", 64), written(f, "ruby", "marshal"), "", "", "")
	f.Add("session:"+lower, written(f, "python", "pickle5"), "", "", "4711")
	f.Add("scs:session:"+lower, written(f, "go", "scs"), "", "", "")
	f.Add(lower, `{"v":1,"state":{"a b":"{\"t\":`+strings.ReplaceAll(entraToken, `"`, `\"`)+`}"}}`, "", "", "5b1f0c3e")
	f.Fuzz(func(t *testing.T, key, value, otherKey, hint, user string) {
		samples := []Sample{{Key: key, Value: []byte(value), Expires: true}, {Key: otherKey, Value: []byte("{}")}}
		planFor(samples, Answers{Revoked: user}, key[:len(key)/4], "user", "@json.uid").Gaps()
		for _, a := range planFor(samples, Answers{Prefix: &hint, Users: strings.Fields(user)}).Applications {
			for _, i := range a.Issues {
				if text := i.Text(Inline); strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' }) {
					t.Errorf("the text %q is not printable", text)
				}
			}
			if a.Blocks() {
				continue
			}
			_, err := a.Preset.Path(a.Path)
			if shape := cmp.Or(a.Shape, a.Preset.Shape); err != nil || shape == "" || session.CheckValue("shape", shape) != nil || a.Users == 0 {
				t.Errorf("nothing blocks %s, which finds %d users: %v", a.Command, a.Users, err)
			}
		}
	})
}

func allIssues(p Plan) (all []Issue) {
	for _, a := range p.Applications {
		all = append(all, a.Issues...)
	}
	return append(all, p.Issues...)
}
