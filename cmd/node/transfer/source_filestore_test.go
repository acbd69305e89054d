package transfer

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"holdfast/internal/keytext"
	"holdfast/resp/text/texttest"
)

// withWholeName returns the text of an error, in which a Skip has the key or file name that it hides.
func withWholeName(err error) string {
	if skip, ok := err.(*Skip); ok && skip.whole != "" {
		return strings.Replace(skip.Error(), keytext.Of(skip.whole), skip.whole, 1)
	}
	return err.Error()
}

// all reads a source to its end, and writes down what it gave: "key value", or what is wrong.
func all(t *testing.T, source Source) (lines []string, items []Item) {
	t.Helper()
	defer source.Close()
	for range 1000 {
		item, err := source.Next()
		var skip *Skip
		switch {
		case err == io.EOF:
			if done, total := source.Progress(); done != total && total != -1 {
				t.Errorf("at the end, %d of %d are done", done, total)
			}
			return lines, items
		case errors.As(err, &skip):
			lines = append(lines, withWholeName(skip))
		case err != nil:
			return append(lines, "end: "+err.Error()), items
		default:
			lines, items = append(lines, string(item.Key)+" "+string(item.Value)), append(items, item)
		}
	}
	t.Fatal("the source does not end")
	return nil, nil
}

func TestFileStore(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"a.json":         `{"cookie":{"originalMaxAge":9,"expires":"2026-11-24T20:35:31.906Z","path":"/"},"user":"ada","__lastAccess":1795552471906}`,
		"b.json":         "{\n  \"__lastAccess\": 1000,\n  \"cookie\": {\"expires\": null}\n}\n",
		"c.json":         `{"cookie":{"originalMaxAge":9,"expi`,
		"d.json":         `{"hmac":"\u0001","ct":"\u0002","iv":{"type":"Buffer","data":[1]}}`,
		"e.json":         `{"user":"ada","__lastAccess":1000}`,
		"f.json":         `{"cookie":{},"__lastAccess":"now"}`,
		"g.json":         ``,
		"h.json.3172842": `{"cookie":{},"__lastAccess":1000}`, // left by a crash
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir(filepath.Join(dir, "i.json"), 0o700); err != nil {
		t.Fatal(err)
	}
	source, err := OpenFileStore(dir, ".json", 2*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	lines, items := all(t, source)
	want := []string{
		`a {"cookie":{"originalMaxAge":9,"expires":"2026-11-24T20:35:31.906Z","path":"/"},"user":"ada"}`,
		`b {"cookie":{"expires":null}}`,
		`c.json: unreadable: unexpected EOF`,
		`d.json: encrypted`,
		`e.json: unreadable: no cookie`,
		`f.json: unreadable: no time of its last use`,
		`g.json: unreadable: EOF`,
	}
	if got := strings.Join(lines, "\n"); got != strings.Join(want, "\n") {
		t.Errorf("got\n%s\nwant\n%s", got, strings.Join(want, "\n"))
	}
	if items[0].Deadline != 1795552531906 || items[1].Deadline != 3000 {
		t.Errorf("deadlines %d and %d", items[0].Deadline, items[1].Deadline)
	}
}

// folder writes files into a new directory.
func folder(t testing.TB, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, content := range files {
		name = filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(content), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// told returns all that an import would say of a source, a line for each item, error and note.
func told(t *testing.T, source Source, err error) string {
	t.Helper()
	if err != nil {
		return "refused: " + err.Error()
	}
	lines, _ := all(t, source)
	for _, note := range source.(noter).notes() {
		lines = append(lines, "note: "+note)
	}
	return strings.Join(lines, "\n")
}

// wantTold compares with a text in which … stands for any part of a line.
func wantTold(t *testing.T, name, got, want string) {
	t.Helper()
	if !regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(want), "…", ".*") + "$").MatchString(got) {
		t.Errorf("%s: got\n%.2000s\nwant\n%s", name, got, want)
	}
}

const savedSession = `{"cookie":{},"__lastAccess":1000}`

func TestFileStoreSaysWhereToLook(t *testing.T) {
	for _, test := range []struct{ files, extension, want string }{
		{"", ".json", "note: no session found in …"},
		{".gitkeep", ".json", "note: no session found in …"},
		{"sessions/a.json sessions/b.json app.js", ".json", "refused: …: no *.json here; there are some in sessions/"},
		{"a.sess", ".json", "refused: …: no name ends in .json (see --extension) among its entries: a.sess"},
		{"a.sess", "sess", `a {"cookie":{}}`},
		{"a.sess", "*.sess", `a {"cookie":{}}`},
		{"asess", "sess", `a {"cookie":{}}`},
		{"a.json ._a.json a.json.17 b.sess old/c.json", ".json", `a {"cookie":{}}` + "\nnote: not read, …: b.sess, old/"},
	} {
		files := map[string]string{}
		for name := range strings.FieldsSeq(test.files) {
			files[name] = savedSession
		}
		source, err := OpenFileStore(folder(t, files), test.extension, time.Hour)
		wantTold(t, test.files, told(t, source, err), test.want)
	}
}

func TestFileStoreEncodings(t *testing.T) {
	for name, saved := range texttest.Forms("{\n\t\"cookie\": {},\n\t\"user\": \"Zoë\", \"__lastAccess\": 1000\n}\n") {
		source, err := OpenFileStore(folder(t, map[string]string{"a.json": string(saved)}), ".json", time.Hour)
		wantTold(t, name, told(t, source, err), `a {"cookie":{},"user":"Zoë"}`)
	}
}

func TestFileStoreLimit(t *testing.T) {
	dir := folder(t, map[string]string{"a.json": "", "b.json": savedSession})
	if err := os.Truncate(filepath.Join(dir, "a.json"), 1<<30); err != nil {
		t.Fatal(err)
	}
	source, err := OpenFileStore(dir, ".json", time.Hour)
	wantTold(t, "1 GiB", told(t, source, err), "a.json: unreadable: longer than the limit of 32 MiB for one session\nb …")
}

// A session may end between the listing of the folder and its turn.
func TestFileStoreSessionEnds(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"a", "b"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(`{"cookie":{},"__lastAccess":1000}`), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	source, err := OpenFileStore(dir, "", time.Second)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(dir, "a")); err != nil {
		t.Fatal(err)
	}
	if lines, _ := all(t, source); len(lines) != 1 || lines[0] != `b {"cookie":{}}` {
		t.Errorf("got %q", lines)
	}
}
