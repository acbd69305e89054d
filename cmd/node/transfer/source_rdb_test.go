package transfer

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/resp/text/texttest"
)

// base is an RDB file with the keys a=1 and b=2, without a checksum. The deadline of b has passed.
const base = "REDIS0010\x00\x01a\x011\xfc\xe8\x03\x00\x00\x00\x00\x00\x00\x00\x01b\x012\xff\x00\x00\x00\x00\x00\x00\x00\x00"

// commands encodes commands that semicolons separate.
func commands(lines string) (encoded string) {
	for line := range strings.SplitSeq(lines, ";") {
		words := strings.Fields(line)
		encoded += fmt.Sprintf("*%d\r\n", len(words))
		for _, word := range words {
			encoded += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
		}
	}
	return encoded
}

// redisTold is like told, with the lines in order.
func redisTold(t *testing.T, path string, skipForeign bool) string {
	t.Helper()
	source, err := OpenRDB(path, skipForeign)
	return strings.Join(slices.Sorted(strings.SplitSeq(told(t, source, err), "\n")), "\n")
}

func TestRedisFiles(t *testing.T) {
	const module = "REDIS0003\x07\x01m\x81\x01\x02\x03\x04\x05\x06\x07\x08\x00\xff"
	for _, test := range []struct {
		name, file string
		skip       bool
		want       string
	}{
		{"RDB", base, false, "a 1\nb 2"},
		{"the mark of redis-cli --rdb -", base + strings.Repeat("9e", 20), false, "a 1\nb 2"},
		{"no keys", "REDIS0003\xff", false, "note: no key found in …"},
		{"no bytes", "", false, "refused: …the file is empty"},
		{"JSON", `{"a":1}`, false, "refused: …not an RDB file, nor an AOF…"},
		{"two RDB files", base + base, false, "refused: …a second RDB file begins at byte 37…"},
		{"something behind it", base + "done\n", false, `refused: …ends at byte 37, and no command follows but "done"…`},
		{"a preamble", base + commands("SELECT 0;DEL a;SET c 3"), false, "b 2\nc 3"},
		{"no preamble", "#TS:1\r\n" + commands("set a 1;MULTI;incr a;PUBLISH c m;EXEC") + "#TS:2\r\n", false, "a 2"},
		{"a cut command", commands("SET a 1") + commands("SET a 2")[:20], false, "a 1\nnote: …inside the command at byte 27: its last 20 bytes were left out…"},
		{"no EXEC", commands("SET a 1;MULTI;SET a 2"), false, "a 1\nnote: …inside the transaction at byte 27…"},
		{"damage", commands("SET a 1") + "\x00\x00", false, "refused: …byte 27: want '*'…redis-check-aof…"},
		{"copied as text", strings.ReplaceAll(commands("SET a 1"), "\r", ""), false, "refused: …the AOF was copied as text"},
		{"copied as text of a Mac", strings.ReplaceAll(commands("SET a 1"), "\n", ""), false, "refused: …the AOF was copied as text"},
		{"a long argument", "*1\r\n$1000000000\r\n", false, "refused: …above the limit of 512 MiB"},
		{"a long line", "*" + strings.Repeat("1", 300<<10), false, "refused: …a line above the limit of 256 KiB…"},
		{"a database", commands("SELECT 256;SET a 1"), false, "refused: …database 256: there are at most 256…"},
		{"an option that Holdfast lacks", commands("SET a 1;BITOP DIFF d a a"), false, `refused: …byte 27: "BITOP": ERR syntax error; load the AOF…`},
		{"commands that Holdfast lacks", commands("SET a 1;xnack s g;json.set j $ 1;XNACK s g;RENAME j k"), false,
			`refused: …the first at byte 27 of …: "JSON.SET" (1), "XNACK" (2); load the AOF…`},
		{"only those of modules can be skipped", commands("xnack s g;json.set j $ 1"), true, `refused: …: "XNACK" (1); load the AOF…`},
		{"a module's command", commands("JSON.SET j $ 1"), false, "refused: …--skip-unknown leaves their keys out"},
		{"a module's value", module + commands("SET a 1"), false, `refused: …key ••••62c66a7a5dd70c31 in database 0 is a module value…`},
		{"both skipped", module + commands("JSON.SET j $ 1;SET a 1"), true, "a 1\nj: of an unsupported type: …\nm: of an unsupported type: module value"},
	} {
		for form := range 4 {
			wantTold(t, fmt.Sprint(test.name, ", form ", form), redisTold(t, delivered(t, test.file, form&1 != 0, form&2 != 0), test.skip), test.want)
		}
	}
	whole := zipped(commands("SET a 1;SET b 2"))
	wantTold(t, "cut gzip", redisTold(t, delivered(t, whole[:len(whole)-12], false, false), false), "refused: …gzip: the file is cut off")
}

func TestTranslate(t *testing.T) {
	for line, want := range map[string]string{
		"xadd s NOMKSTREAM MAXLEN = 5 LIMIT 9 KEEPREF IDMP p i 1-1 LIMIT v": "xadd s NOMKSTREAM MAXLEN = 5 1-1 LIMIT v",
		"XTRIM s MINID 5 DELREF":                               "XTRIM s MINID 5 DELREF",
		"XDELEX s IDS 2 1-1 2-1":                               "XDEL s 1-1 2-1",
		"XDELEX s ACKED IDS 1 1-1":                             "XDELEX s ACKED IDS 1 1-1",
		"XACKDEL s g KEEPREF IDS 1 1-1":                        "EVAL " + ackAndDelete + " 1 s g 1-1",
		"HSETEX h PXAT 9223372036854775807 FIELDS 1 PXAT 1e99": fmt.Sprint("HSETEX h PXAT ", fsm.MaxFieldDeadline, " FIELDS 1 PXAT 1e99"),
		"HPEXPIREAT h 5 FIELDS 1 f":                            "HPEXPIREAT h 5 FIELDS 1 f",
		"RESTORE-ASKING k 0 v":                                 "RESTORE k 0 v",
		"RESTORE k -9223370238602322000 v ABSTTL":              "",
	} {
		if got := bytes.Join(translate(bytes.Fields([]byte(line))), []byte(" ")); string(got) != want {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}

// A session that was extended before it expired is alive, however late the AOF is read. Its last deadline counts.
func TestAOFKeepsExtendedKeys(t *testing.T) {
	source, err := OpenRDB(delivered(t, base+commands("PEXPIREAT b 4102444800000;PEXPIREAT a 2000;INCR a"), false, false), false)
	if err != nil {
		t.Fatal(err)
	}
	_, items := all(t, source)
	got := map[string]string{}
	for _, item := range items {
		got[string(item.Key)] = fmt.Sprintf("%s until %d", item.Value, item.Deadline)
	}
	if want := map[string]string{"a": "2 until 2000", "b": "2 until 4102444800000"}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Wherever a crash cuts an AOF, the import has exactly the commands and transactions before the cut.
func TestAOFCutAnywhere(t *testing.T) {
	for seed := range uint64(30) {
		r := rand.New(rand.NewPCG(seed, 0))
		file, sum := commands("SET n 0"), 0
		sums := map[int]int{len(file): 0} // by the offset at which a unit ends
		for range 5 {
			step := 1 + r.IntN(1000)
			unit := fmt.Sprint("INCRBY n ", step)
			if r.IntN(2) == 0 {
				unit, step = "MULTI;"+unit+";"+unit+";EXEC", 2*step
			}
			file, sum = file+commands(unit), sum+step
			sums[len(file)] = sum
		}
		cut := len(file) - r.IntN(len(file)-len(commands("SET n 0")))
		end := cut
		for _, ok := sums[end]; !ok; _, ok = sums[end] {
			end--
		}
		want := fmt.Sprint("n ", sums[end])
		if end < cut {
			want += fmt.Sprintf("\nnote: … at byte %d: its last %d bytes …", end, cut-end)
		}
		wantTold(t, fmt.Sprint("seed ", seed), redisTold(t, delivered(t, file[:cut], false, false), false), want)
	}
}

func TestAppendOnlyDir(t *testing.T) {
	const manifest = "file \"my 2.incr.aof\" seq 9 type i startoffset 0\nfile old.aof seq 1 type h\n# comment\nfile 1.incr.aof seq 10 type i\nfile x.base.rdb seq 2 type b\n"
	files := map[string]string{"aof/x.manifest": manifest, "aof/temp-x.manifest": "", "aof/x.base.rdb": base, "aof/old.aof": commands("SET old 1"),
		"aof/my 2.incr.aof": commands("APPEND a 2;SELECT 1"), "aof/1.incr.aof": commands("APPEND a 3"), "dump.rdb": base}
	for _, test := range []struct{ name, path, file, content, want string }{
		{"the directory", "aof", "dump.rdb", base, "a 123\nb 2"},
		{"the manifest", "aof/x.manifest", "dump.rdb", base, "a 123\nb 2"},
		{"the parent", "", "dump.rdb", base, "refused: …name what to import: dump.rdb, …aof/x.manifest…"},
		{"the base", "aof/x.base.rdb", "dump.rdb", base, "refused: …is only a part of the data, and my 2.incr.aof has more: give the directory"},
		{"the last file is cut", "aof", "aof/1.incr.aof", "*3\r", "a 12\nb 2\nnote: …1.incr.aof ends inside…"},
		{"another file is cut", "aof", "aof/my 2.incr.aof", "*3\r", "refused: …my 2.incr.aof: byte 0: …not the last file"},
		{"a file is missing", "aof", "aof/x.manifest", "file gone seq 1 type i", "refused: a file of the manifest: …gone: no such file or directory"},
		{"a path", "aof", "aof/x.manifest", "file ../dump.rdb seq 1 type b", `refused: …line 1: "../dump.rdb" is not a file name`},
		{"out of order", "aof", "aof/x.manifest", "file a seq 2 type i\nfile b seq 1 type i", "refused: …line 2: seq 1 after 2"},
		{"a cut line", "aof", "aof/x.manifest", "\nfile a seq 2 type", "refused: …line 2: want …"},
		{"a long manifest", "aof", "aof/x.manifest", strings.Repeat("x", maxManifest+1), "refused: …the limit of 1 MiB for a manifest"},
	} {
		changed := maps.Clone(files)
		changed[test.file] = test.content
		wantTold(t, test.name, redisTold(t, filepath.Join(folder(t, changed), test.path), false), test.want)
	}
	for name, saved := range texttest.Forms(manifest) {
		if got, err := parseManifest(saved); !slices.Equal(got, []string{"x.base.rdb", "my 2.incr.aof", "1.incr.aof"}) {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}

// No bytes make the replay panic, and every key that it leaves can be restored.
func FuzzAOF(f *testing.F) {
	f.Add(base + commands("SELECT 1;MULTI;HSET h f v;HPEXPIREAT h 5 FIELDS 1 f;EXEC;RPUSH l a"))
	f.Add("#TS:1\r\n" + commands("XADD s KEEPREF MAXLEN = 5 IDMP p i 1-1 f v;XGROUP CREATE s g 0;XACKDEL s g IDS 1 1-1;XDELEX s KEEPREF IDS 1 1-1"))
	f.Fuzz(func(t *testing.T, file string) {
		in, err := inputOf(file)
		a := newAOF(true)
		if err != nil || a.load(in, true) != nil {
			return
		}
		for key := range a.keys.All() {
			if key.Library != nil {
				continue
			}
			if err := fsm.NewReplay(1).Run(0, [][]byte{[]byte("RESTORE"), key.Key, []byte("0"), key.Dump()}); err != nil {
				t.Fatalf("%q leaves %q: %v", file, key.Key, err)
			}
		}
	})
}

// A manifest never leads out of its directory.
func FuzzManifest(f *testing.F) {
	f.Add([]byte("file \"a\\x20b\" seq 1 type b\nfile c seq 1 type i startoffset 0\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		files, _ := parseManifest(data)
		for _, name := range files {
			if path := filepath.Join("dir", name); filepath.Dir(path) != "dir" {
				t.Fatalf("%q leads to %q", data, path)
			}
		}
	})
}
