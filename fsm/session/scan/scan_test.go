package scan

import (
	"bytes"
	"encoding/base64"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

func mustPath(t testing.TB, text string) Path {
	t.Helper()
	path, err := ParsePath(text)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// show spells a result as the tests do: =id, none or unreadable.
func show(r Result) string {
	if r.Outcome == User {
		return "=" + string(r.User)
	}
	return r.Outcome.String()
}

// fixture is a line of testdata: name, path, result and the value in base64, separated by tabs.
type fixture struct {
	name, want string
	path       Path
	value      []byte
}

func fixtures(t testing.TB) (all []fixture) {
	t.Helper()
	for _, language := range []string{"go", "java", "php", "python", "ruby"} {
		text, err := os.ReadFile(filepath.Join("testdata", language+".txt"))
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range strings.Split(strings.TrimSpace(string(text)), "\n")[1:] {
			columns := strings.Split(strings.TrimSpace(line), "\t")
			value, err := base64.StdEncoding.DecodeString(columns[3])
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, fixture{columns[0], columns[2], mustPath(t, columns[1]), value})
		}
	}
	return all
}

func TestRealValues(t *testing.T) {
	var s Scanner
	work := 0
	for _, f := range fixtures(t) {
		r := s.Find(f.path, f.value)
		if work += r.Work; show(r) != f.want {
			t.Errorf("%s at %s: got %s, want %s", f.name, f.path, show(r), f.want)
		}
		if n := testing.AllocsPerRun(5, func() { s.Find(f.path, f.value) }); n != 0 {
			t.Errorf("%s: %v allocations", f.name, n)
		}
		if zero, _ := s.JavaZero(f.value); zero != (f.name == "zero") {
			t.Errorf("%s: JavaZero = %v", f.name, zero)
		}
		checkTruncations(t, f.path, f.value)
	}
	if want := 96408; work != want {
		t.Errorf("work = %d, want %d: charges are replicated, so a change needs a cluster version", work, want)
	}
}

func checkTruncations(t *testing.T, path Path, value []byte) {
	t.Helper()
	var s Scanner
	format := path.alternatives[0][0].format
	pairs := format == formatPHPSession && !bytes.HasPrefix(value, []byte("a:"))
	for n := range len(value) {
		if n == 0 && (format == formatPHPSession || format == formatJava) {
			continue // an empty session, or a removed attribute
		}
		// Between two variables, a prefix of a session is a session.
		if r := s.Find(path, value[:n:n]); r.Outcome != Unreadable && (!pairs || value[n-1] != ';' && value[n-1] != '}') {
			t.Fatalf("%s: %q cut at %d: got %s", path, value, n, show(r))
		}
	}
}

func TestCases(t *testing.T) {
	const spring = "@json.principal.username|@json.principal"
	long := strings.Repeat("x", MaxUserBytes)
	for _, test := range []struct{ name, path, value, want string }{
		{"text", "@text", "ann", "=ann"},
		{"empty text", "@text", "", "none"},
		{"the longest id", "@text", long, "=" + long},
		{"too long an id", "@text", long + "x", "unreadable"},
		{"a fraction is no id", "@json.u", `{"u":4711.0}`, "unreadable"},
		{"minus zero is no id", "@json.u", `{"u":-0}`, "unreadable"},
		{"an escaped key", "@json.u", ` { "\u0075" : "\ud83d\ude00\n" } `, "=😀\n"},
		{"a lone surrogate stays itself", "@json.u", `{"u":"\ud83dx"}`, "=\xed\xa0\xbdx"},
		{"trailing bytes", "@json.u", `{"u":1}x`, "unreadable"},
		{"a byte order mark, as for JSON.parse", "@json.u", "\ufeff{}", "unreadable"},
		{"a step into an id", "@json.passport.user", `{"passport":"ann"}`, "unreadable"},
		{"decoding twice", "@json.a.@json.b.@json", `{"a":"{\"b\":\"\\\"\\\\u0041\\\"\"}"}`, "=A"},
		{"a wildcard needs its prefix", "@json.login_*", `{"login_a":1,"login_b":2,"login":3}`, "=2"},
		{"a later alternative", spring, `{"principal":"ann"}`, "=ann"},
		{"an unknown principal is no logout", spring, `{"principal":{"name":"ann"}}`, "unreadable"},
		{"another format's failure is no damage", "@php.u|@json.u", `{}`, "none"},
		{"an empty session", "@phpsession.u", "", "none"},
		{"a variable named like an array", "@phpsession.u", `a:b|i:1;u|i:2;`, "=2"},
		{"an array's keys are not mangled", "@php.u", "a:1:{s:4:\"\x00*\x00u\";i:1;}", "none"},
		{"an opaque Serializable is skipped", "@php.1", `a:2:{i:0;C:1:"A":3:{x}y}i:1;i:7;}`, "=7"},
		{"slots after it are uncertain", "@php.2", `a:3:{i:0;C:1:"A":1:{x}i:1;i:7;i:2;R:3;}`, "unreadable"},
		{"a reference to nothing", "@php.0", `a:1:{i:0;R:0;}`, "unreadable"},
		{"a count beyond the input", "@msgpack.u", "\xdf\xff\xff\xff\xff", "unreadable"},
		{"a memo index out of order", "@pickle", "\x80\x02K\x01r\xff\xff\xff\x7f.", "unreadable"},
		{"protocol 6", "@pickle", "\x80\x06K\x01.", "unreadable"},
		{"an attribute that Spring removed", "@java.authentication", "", "none"},
		{"a class that extends itself", "@java.u", "\xac\xed\x00\x05sr\x00\x01A12345678\x02\x00\x00xq\x00\x7e\x00\x00", "unreadable"},
	} {
		if got := show(new(Scanner).Find(mustPath(t, test.path), []byte(test.value))); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
	if r := new(Scanner).Find(Path{}, []byte("x")); r.Outcome != Unreadable {
		t.Errorf("the zero Path: got %s", show(r))
	}
}

func TestLimits(t *testing.T) {
	var s Scanner
	for name, encode := range encoders {
		path := mustPath(t, "@"+name+".u")
		check := func(what string, filler any, want string) {
			if got := show(s.Find(path, encode(object{{"u", "ann"}, {"filler", filler}}))); got != want {
				t.Errorf("%s, %s: got %s, want %s", name, what, got, want)
			}
		}
		var deep any
		for depth := range MaxDepth + 1 {
			if deep = []any{deep}; depth == MaxDepth/4 {
				check("deep", deep, "=ann")
			}
		}
		if name != "pickle" { // which does not recurse
			check("too deep", deep, "unreadable")
		}
		if name != "rails" { // whose encoder deflates: see TestInflateLimit
			check("large", strings.Repeat("x", MaxValueBytes-1000), "=ann")
			check("too large", strings.Repeat("x", MaxValueBytes), "unreadable")
		}
	}
	if r := s.Find(mustPath(t, "@msgpack.0"), encodeMsgpack(make([]any, MaxItems))); r.Outcome != Unreadable {
		t.Errorf("too many items: got %s", show(r))
	}
}

// fuzz checks that a scan ends within a bound on its work, that it does not depend on what the
// Scanner did before, and that a fencing token does not change its result.
func fuzz(f *testing.F, name string, check func(*testing.T, []byte)) {
	paths := []Path{mustPath(f, "@"+name+".(u|a.*.0|0.@"+name+".u)")}
	f.Add(encoders[name](object{{"a", object{{"b", []any{int64(7), "x"}}}}, {"u", "x"}}))
	if name == "json" || name == "msgpack" {
		paths = append(paths, mustPath(f, "@"+name+".a.@data.u"), mustPath(f, "@"+name+".1.a.@data.u"))
		f.Add(encoders[name]([]any{nil, object{{"a", object{}}, {"a", object{{"u", "x"}}}}, 1.5}))
	}
	for _, fixture := range fixtures(f) {
		if strings.HasPrefix(fixture.path.String(), "@"+name) {
			f.Add(fixture.value)
			paths = append(paths, fixture.path)
		}
	}
	var used Scanner
	root := mustPath(f, "@"+name)
	f.Fuzz(func(t *testing.T, value []byte) {
		members := new(Scanner).Members(root, value)
		if !reflect.DeepEqual(members, used.Members(root, value)) {
			t.Fatalf("the members %v depend on earlier scans", members)
		}
		for _, path := range paths {
			r := new(Scanner).Find(path, value)
			if again := used.Find(path, value); !reflect.DeepEqual(r, again) {
				t.Fatalf("%s: %v, then %v", path, r, again)
			}
			if (r.Outcome == User) != (len(r.User) > 0) || len(r.User) > MaxUserBytes || name != "rails" && r.Work > 1000*(len(value)+1) {
				t.Fatalf("%s: %v", path, r)
			}
			checkFencingTokens(t, path, value)
		}
		if check != nil {
			check(t, value)
		}
	})
}

func FuzzPHP(f *testing.F)        { fuzz(f, "php", nil) }
func FuzzPHPSession(f *testing.F) { fuzz(f, "phpsession", nil) }
func FuzzPickle(f *testing.F)     { fuzz(f, "pickle", nil) }
func FuzzMsgpack(f *testing.F)    { fuzz(f, "msgpack", nil) }
func FuzzMarshal(f *testing.F)    { fuzz(f, "marshal", nil) }
func FuzzRails(f *testing.F)      { fuzz(f, "rails", nil) }
func FuzzGob(f *testing.F)        { fuzz(f, "gob", nil) }
func FuzzJava(f *testing.F)       { fuzz(f, "java", nil) }

func FuzzText(f *testing.F) {
	path := mustPath(f, "@text")
	f.Add([]byte("ann"))
	f.Fuzz(func(t *testing.T, value []byte) {
		if r := new(Scanner).Find(path, value); bytes.Equal(r.User, value) != (len(value) <= MaxUserBytes) {
			t.Fatalf("%q: got %s", value, show(r))
		}
	})
}
