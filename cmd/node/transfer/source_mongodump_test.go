package transfer

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"go.mongodb.org/mongo-driver/v2/bson"

	"holdfast/resp/text/texttest"
)

var soon = bson.DateTime(1795552531906)

func encode(t testing.TB, document any) bson.Raw {
	t.Helper()
	raw, err := bson.Marshal(document)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

func TestReadMongoSession(t *testing.T) {
	const text = `{"cookie":{"originalMaxAge":9,"expires":"2020-01-01T00:00:00.000Z"},"user":"ada"}`
	cookie := bson.D{{Key: "originalMaxAge", Value: 60000.0}, {Key: "partitioned", Value: nil}, {Key: "expires", Value: soon}, {Key: "path", Value: "/"}}
	cipher := strings.Repeat("MIIB/+", 20) + "=="
	deep := bson.D{}
	for range 200 {
		deep = bson.D{{Key: "d", Value: deep}}
	}
	for _, test := range []struct {
		name     string
		document bson.D
		want     string // the value, or what is wrong
	}{
		{"a string", bson.D{{Key: "_id", Value: "a"}, {Key: "expires", Value: soon}, {Key: "session", Value: text}}, text},
		{"a document", bson.D{{Key: "_id", Value: "a"}, {Key: "expires", Value: soon}, {Key: "session", Value: bson.D{{Key: "cookie", Value: cookie}, {Key: "cart", Value: bson.A{
			int32(1), int64(1) << 60, 1.5, 1e21, math.Copysign(0, -1), math.NaN(), true, "<é\x00", bson.ObjectID{1, 2}, bson.Symbol("s"), bson.D{}, bson.A{},
		}}}}},
			`{"cookie":{"originalMaxAge":60000,"partitioned":null,"expires":"2026-11-24T20:35:31.906Z","path":"/"},` +
				`"cart":[1,1152921504606846976,1.5,1e+21,0,null,true,"<é\u0000","010200000000000000000000","s",{},[]]}`},
		{"encrypted", bson.D{{Key: "_id", Value: "a"}, {Key: "expires", Value: soon}, {Key: "session", Value: cipher}}, "a: encrypted"},
		{"broken", bson.D{{Key: "_id", Value: "a"}, {Key: "session", Value: text[:30]}}, "a: unreadable: unexpected EOF"},
		{"short", bson.D{{Key: "_id", Value: "a"}, {Key: "session", Value: "abc"}}, "a: unreadable: invalid character 'a' looking for beginning of value"},
		{"no session", bson.D{{Key: "_id", Value: "a"}}, "a: unreadable: no session in it"},
		{"no cookie", bson.D{{Key: "_id", Value: "a"}, {Key: "session", Value: "{}"}}, "a: unreadable: no cookie"},
		{"another id", bson.D{{Key: "_id", Value: 7}, {Key: "session", Value: text}}, "document 3: unreadable: its _id is not a string"},
		{"another end", bson.D{{Key: "_id", Value: "a"}, {Key: "expires", Value: "x"}, {Key: "session", Value: text}}, `a: unreadable: it expires at "x": ` + wantDate},
		{"no JSON", bson.D{{Key: "_id", Value: "a"}, {Key: "session", Value: bson.D{{Key: "cookie", Value: cookie}, {Key: "x", Value: bson.Regex{Pattern: "y"}}}}},
			"a: unreadable: x: a value of the type regex, which JSON does not have"},
		{"deep", bson.D{{Key: "_id", Value: "a"}, {Key: "session", Value: deep}}, "nested too deep"},
	} {
		item, err := readMongoSession(encode(t, test.document), 3)
		got := string(item.Value)
		if err != nil {
			got = withWholeName(err)
		} else if string(item.Key) != "a" || item.Deadline != int64(soon) {
			t.Errorf("%s: got %+v", test.name, item)
		}
		if got != test.want && !(test.name == "deep" && strings.HasSuffix(got, test.want)) {
			t.Errorf("%s: got %s, want %s", test.name, got, test.want)
		}
	}
}

func TestMongoDeadlines(t *testing.T) {
	const dated, undated = `"session":{"cookie":{"expires":"2026-11-24T20:35:31.906Z"}}`, `"session":{"cookie":{}}`
	source, err := openDump(t, []byte(`{"_id":"a",`+dated+`} {"_id":"b","expires":null,`+dated+`}
		{"_id":"c","expires":"2026-11-24T20:35:31.906Z",`+undated+`} {"_id":"d",`+undated+`}`))
	if err != nil {
		t.Fatal(err)
	}
	earliest := time.Now().Add(time.Hour).UnixMilli()
	_, items := all(t, source)
	for _, item := range items[:3] {
		if item.Deadline != int64(soon) {
			t.Errorf("%s ends at %d, want %d", item.Key, item.Deadline, soon)
		}
	}
	if at := items[3].Deadline; at < earliest || at > time.Now().Add(time.Hour).UnixMilli() {
		t.Errorf("d ends at %d, want in an hour", at)
	}
	wantTold(t, "notes", strings.Join(source.(noter).notes(), "\n"), "sessions without an expiry date, which expire in 1 h (--ttl): 1")
}

// dumps are one collection in every form.
func dumps(t testing.TB, documents ...any) map[string][]byte {
	var whole, lines, canonical, array, pretty bytes.Buffer
	array.WriteByte('[')
	for i, document := range documents {
		raw := encode(t, document)
		whole.Write(raw)
		line, err := bson.MarshalExtJSON(raw, false, false)
		if err != nil {
			t.Fatal(err)
		}
		lines.Write(append(line, '\n'))
		if i > 0 {
			array.WriteString(",\n")
		}
		array.Write(line)
		json.Indent(&pretty, line, "", "\t")
		if line, err = bson.MarshalExtJSON(raw, true, false); err != nil {
			t.Fatal(err)
		}
		canonical.Write(append(line, '\n'))
	}
	array.WriteString("]\n")
	return map[string][]byte{"bson": whole.Bytes(), "bson.gz": []byte(zipped(whole.String())), "json": lines.Bytes(),
		"canonical": canonical.Bytes(), "array": array.Bytes(), "pretty": pretty.Bytes()}
}

func openDump(t *testing.T, text []byte) (Source, error) {
	name := filepath.Join(t.TempDir(), "sessions")
	if err := os.WriteFile(name, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return OpenMongoDump(name, time.Hour)
}

func TestMongoDumpForms(t *testing.T) {
	session := bson.D{{Key: "cookie", Value: bson.D{{Key: "expires", Value: soon}}}, {Key: "n", Value: int32(7)}, {Key: "f", Value: 1.5}}
	for name, text := range dumps(t,
		bson.D{{Key: "_id", Value: "a"}, {Key: "expires", Value: soon}, {Key: "session", Value: `{"cookie":{}}`}},
		bson.D{{Key: "_id", Value: "b"}, {Key: "session", Value: "nothing"}},
		bson.D{{Key: "_id", Value: "c"}, {Key: "expires", Value: soon}, {Key: "session", Value: session}},
	) {
		source, err := openDump(t, text)
		if err != nil {
			t.Fatal(err)
		}
		lines, items := all(t, source)
		want := `a {"cookie":{}}` + "\n" + `b: unreadable: invalid character 'o' in literal null (expecting 'u')` + "\n" +
			`c {"cookie":{"expires":"2026-11-24T20:35:31.906Z"},"n":7,"f":1.5}`
		if got := strings.Join(lines, "\n"); got != want {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got, want)
		}
		for _, item := range items {
			if item.Deadline != int64(soon) {
				t.Errorf("%s: deadline %d", name, item.Deadline)
			}
		}
	}
}

func TestMongoDumpEmpty(t *testing.T) {
	for _, text := range []string{"", "\n", "   \n\n  ", "[]", "[ ]\n"} {
		source, err := openDump(t, []byte(text))
		wantTold(t, text, told(t, source, err), "note: no session found in …")
	}
}

// Damage is told with its place; what stands before it is taken.
func TestMongoDumpDamaged(t *testing.T) {
	first := bson.D{{Key: "_id", Value: "a"}, {Key: "session", Value: `{"cookie":{}}`}}
	whole := dumps(t, first, first)
	size := len(encode(t, first))
	invalid := bytes.Clone(whole["bson"])
	invalid[4] = 0xee // no such type
	for name, test := range map[string]struct {
		text []byte
		want []string
	}{
		"cut":       {whole["bson"][:size+20], []string{`a {"cookie":{}}`, "end: …the document at byte 43: cut off; nothing after it was read"}},
		"cut early": {whole["bson"][:size+2], []string{`a {"cookie":{}}`, "end: …the document at byte 43: cut off; nothing after it was read"}},
		"length":    {append(bytes.Clone(whole["bson"][:size]), 1, 0, 0, 0, 0), []string{`a {"cookie":{}}`, "end: …the document at byte 43: a length of 1,"}},
		"inside":    {invalid, []string{"the document at byte 0: unreadable: ", `a {"cookie":{}}`}},
		"gzip":      {whole["bson.gz"][:len(whole["bson.gz"])-4], []string{`a {"cookie":{}}`, `a {"cookie":{}}`, "end: "}},
		"json":      {whole["json"][:len(whole["json"])-10], []string{`a {"cookie":{}}`, "end: …the document on line 2: cut off"}},
		"array":     {whole["array"][:len(whole["array"])-2], []string{`a {"cookie":{}}`, `a {"cookie":{}}`, "end: "}},
		"no date":   {[]byte(`{"_id":"a","expires":{"$date":"x"}} {}`), []string{"the document on line 1: unreadable: ", "document 2: unreadable: its _id is not a string"}},
	} {
		source, err := openDump(t, test.text)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		lines, _ := all(t, source)
		if len(lines) != len(test.want) {
			t.Errorf("%s: got %q", name, lines)
			continue
		}
		for i := range lines {
			wantTold(t, name, lines[i], test.want[i]+"…")
		}
	}
}

func TestMongoDumpNamesTheCause(t *testing.T) {
	const a, taken, logged = `{"_id":"a","expires":"2099-01-01T00:00:00Z","session":{"cookie":{}}}`, `a {"cookie":{}}` + "\n", "2026-01-02T03:04:05.678+0000\t"
	for text, want := range map[string]string{
		"_id,expires,session\n":                          "refused: …: this is CSV…",
		"\"_id\";\"session\"\n":                          "refused: …: this is CSV…",
		"\n$ mongoexport redis://:pw@h":                  `refused: …nor JSON of mongoexport: line 2 begins with "$ mongoexport redis"`,
		"\x7fELF\x02\x01\x01\x00":                        "refused: …nor JSON of mongoexport…",
		"REDIS0010\xff":                                  "refused: …use holdfast import rdb",
		"PK\x03\x04":                                     "refused: …this is a zip archive: unpack it first",
		"\x1f\x8b\x08":                                   "refused: …gzip…",
		archiveMagic:                                     "refused: …the archive is cut off at byte 4",
		`{"indexes":[],"collectionName":"logins"}`:       "end: …this is mongodump's metadata: give logins.bson\nnote: …",
		"[" + a + "]\nmore":                              taken + `end: …line 2: want a JSON document, found "more"; nothing after it was read`,
		a + "\n{\"_id\":\"Zo\xeb\"}":                     taken + "end: …line 2 is not UTF-8…",
		a + "\n" + a[:12] + "\n" + a:                     taken + "end: …line 2 ends inside a string…",
		a + "\n" + logged + "Failed: connection reset\n": taken + "end: …line 2: mongoexport has logged a failure…",
	} {
		source, err := openDump(t, []byte(text))
		wantTold(t, text, told(t, source, err), want)
	}
}

// Random sessions come out the same however their exports are laid out, concatenated, encoded, compressed and delivered.
func TestMongoExportsAgree(t *testing.T) {
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 0))
		pick := func(from ...string) string { return from[r.IntN(len(from))] }
		var exports strings.Builder
		var want []string
		for range 1 + r.IntN(3) {
			var documents []any
			for range 1 + r.IntN(4) {
				id, user := fmt.Sprint("id", len(want)), ""
				for range r.IntN(10) {
					user += pick("{", "}", "[", "]", `"`, `\`, ",", "\n", "é", "😀", " ", strings.Repeat("x", 3000))
				}
				session := `{"cookie":{},"user":` + marshal(t, user) + "}"
				documents = append(documents, bson.D{{Key: "_id", Value: id}, {Key: "expires", Value: soon}, {Key: "session", Value: session}})
				want = append(want, id+" "+session)
			}
			exports.WriteString(pick("", "\n", "\ufeff", "2026-01-02T03:04:05.678+0100\tconnected to: mongodb://localhost/\n"))
			exports.Write(dumps(t, documents...)[pick("json", "canonical", "array", "pretty")])
		}
		forms := texttest.Forms(exports.String())
		saved := string(forms[pick(slices.Sorted(maps.Keys(forms))...)])
		source, err := OpenMongoDump(delivered(t, saved, r.IntN(2) == 0, r.IntN(2) == 0), time.Hour)
		if got := told(t, source, err); got != strings.Join(want, "\n") {
			t.Errorf("seed %d: got\n%.1000s", seed, got)
		}
	}
}

// endless repeats a byte.
type endless byte

func (e endless) Read(p []byte) (int, error) {
	return copy(p, bytes.Repeat([]byte{byte(e)}, len(p))), nil
}

func TestMongoExportLimit(t *testing.T) {
	e := export{in: bufio.NewReader(io.MultiReader(strings.NewReader(`{"_id":"`), endless('x'))), line: 1}
	if _, err := e.next(); !errors.Is(err, errLongSession) {
		t.Errorf("got %v", err)
	}
}

// mongodump 100.13 has written the archive, of app.sessions (a and b), app.users (u) and admin.system.version.
func realArchive(t testing.TB) string {
	data, err := os.ReadFile("testdata/app.archive")
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestMongoArchive(t *testing.T) {
	whole := realArchive(t)
	const both, rest = `a {"cookie":{},"n":1}` + "\n" + `b {"cookie":{},"n":2}` + "\n", "note: collections not read (see --collection): app.users"
	for _, test := range []struct{ name, archive, collection, want string }{
		{"plain", whole, "", both + rest},
		{"gzip", zipped(whole), "app.sessions", both + rest},
		{"concatenated", whole + whole, "sessions", both + both + rest},
		{"another collection", whole, "users", "u: unreadable: no session in it\nnote: …: app.sessions"},
		{"no such collection", whole, "logins", "refused: …no collection logins: choose with --collection among …app.sessions…"},
		{"damaged", strings.Replace(whole, `"n":2`, `"n":3`, 1), "", "a …\nb …\nend: …the checksum of app.sessions is wrong…\n" + rest},
	} {
		source, err := OpenMongoCollection(delivered(t, test.archive, false, true), test.collection, time.Hour)
		wantTold(t, test.name, told(t, source, err), test.want)
	}
	for length := len(archiveMagic); length < len(whole); length += 7 {
		m, err := mongoFrom(whole[:length])
		if got := told(t, m, err); !strings.Contains(got, "cut off") && got != both+rest {
			t.Errorf("the first %d bytes: %s", length, got)
		}
	}
}

func TestMongoDumpFolder(t *testing.T) {
	collection := string(encode(t, bson.D{{Key: "_id", Value: "a"}, {Key: "expires", Value: soon}, {Key: "session", Value: `{"cookie":{}}`}}))
	const taken = `a {"cookie":{}}`
	for _, test := range []struct{ files, collection, want string }{
		{"app/sessions.bson app/sessions.metadata.json admin/system.version.bson", "", taken},
		{"dump/app/logins.bson.gz", "", taken},
		{"sessions.bson", "", taken},
		{"app/sessions.bson app/users.bson", "", taken + "\nnote: collections not read (see --collection): app.users"},
		{"a/sessions.bson b/sessions.bson", "", "refused: …choose with --collection among a.sessions, b.sessions"},
		{"a/sessions.bson b/sessions.bson", "b.sessions", taken + "\nnote: …: a.sessions"},
		{"app/logins.bson app/users.bson", "", "refused: …no collection sessions: choose with --collection among app.logins, app.users"},
		{"mon/app/sessions.bson tue/app/sessions.bson", "", "refused: …app.sessions is there twice…"},
		{"sessions.json", "", "refused: …no *.bson of mongodump here; to import a file, name it: sessions.json"},
	} {
		files := map[string]string{}
		for name := range strings.FieldsSeq(test.files) {
			if files[name] = collection; strings.HasSuffix(name, ".gz") {
				files[name] = zipped(collection)
			}
		}
		source, err := OpenMongoCollection(folder(t, files), test.collection, time.Hour)
		wantTold(t, test.files, told(t, source, err), test.want)
	}
}

// mongoFrom opens a dump in memory.
func mongoFrom(dump string) (*mongoDump, error) {
	in, err := inputOf(dump)
	if err != nil {
		return nil, err
	}
	m := &mongoDump{input: in, ttl: time.Hour}
	return m, m.recognize()
}

// No bytes make the reader panic, or run for ever; what it takes is a session.
func FuzzMongoDump(f *testing.F) {
	for _, text := range dumps(f,
		bson.D{{Key: "_id", Value: "a"}, {Key: "expires", Value: soon}, {Key: "session", Value: `{"cookie":{}}`}},
		bson.D{{Key: "_id", Value: "c"}, {Key: "session", Value: bson.D{{Key: "cookie", Value: bson.D{}}, {Key: "x", Value: bson.A{1.5, nil, bson.ObjectID{}, soon}}}}},
	) {
		f.Add(text)
	}
	f.Add([]byte(realArchive(f)))
	f.Fuzz(func(t *testing.T, text []byte) {
		m, err := mongoFrom(string(text))
		for read := int64(0); err == nil; read++ {
			var item Item
			var skip *Skip
			if item, err = m.Next(); errors.As(err, &skip) {
				err = nil
			} else if s, bad := parseSession(item.Value); err == nil && (bad != nil || !s.has("cookie") || item.Deadline == 0 || !utf8.Valid(item.Value)) {
				t.Fatalf("%q gives %+v, %v", text, item, bad)
			}
			if read > m.offset() { // a document is a byte at least
				t.Fatalf("%q does not end", text)
			}
		}
	})
}
