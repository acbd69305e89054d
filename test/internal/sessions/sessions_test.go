package sessions

import (
	"bytes"
	"compress/flate"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

func TestMain(m *testing.M) { suite.Main(m) }

// The presets find each session's user, before and after a save, and have no reason to change what a save has written.
func TestPresetsKnowEachUser(t *testing.T) {
	const users = 40
	node := suite.Start(t).Nodes[0]
	conn := suite.DialNode(t, node)
	for _, k := range All() {
		if err := k.Populate(node, users*PerUser); err != nil {
			t.Fatal(err)
		}
		var commands [][]string
		for i := 0; i < users*PerUser; i += 2 {
			commands = append(commands, k.Save(i, 1+i)...)
		}
		pipeline(t, conn, commands)
		for i := range users * PerUser {
			replies := pipeline(t, conn, [][]string{{"SESSION", "COUNT", k.User(i), "PREFIX", k.Prefix()}, {"TTL", k.Key(i)}, k.Read(i)})
			if replies[0] != int64(PerUser) || replies[1].(int64) <= 0 {
				t.Fatalf("%s %d: user %q has %v sessions, and the TTL is %v", k, i, k.User(i), replies[0], replies[1])
			}
			if k != Spring && i%2 == 0 && mark.ReplaceAllString(replies[2].(string), "") != mark.ReplaceAllString(k.Value(i, 1+i), "") {
				t.Fatalf("%s %d: got %q, want %q", k, i, replies[2], k.Value(i, 1+i))
			}
		}
	}
}

func pipeline(t *testing.T, conn *harness.Conn, commands [][]string) []any {
	t.Helper()
	replies, err := conn.Pipeline(commands...)
	if err != nil || slices.ContainsFunc(replies, func(reply any) bool { _, is := reply.(harness.Error); return is }) {
		t.Fatalf("%v: %v", replies, err)
	}
	return replies
}

// Sizes vary around what is usual, no save repeats a value, and a session's random part survives compression.
func TestSessionsVary(t *testing.T) {
	const count = 1000
	usual := map[Kind]int{Express: 280, Laravel: 320, PHP: 250, Django: 240, Spring: 2000}
	for _, k := range All() {
		var values bytes.Buffer
		sizes, keys := map[int]bool{}, map[string]bool{}
		for i := range count {
			var value string
			if k == Spring {
				value = strings.Join(k.Create(i)[0][2:], "")
			} else {
				value = k.Value(i, 0)
			}
			values.WriteString(value)
			sizes[len(value)], keys[k.Key(i)] = true, true
			if slices.Equal(k.Save(i, 1)[0], k.Save(i, 2)[0]) {
				t.Fatalf("%s %d: a save changes nothing", k, i)
			}
		}
		mean, packed := values.Len()/count, compressedSize(values.Bytes())/count
		t.Logf("%s: %d bytes, or %d compressed, in %d sizes", k, mean, packed, len(sizes))
		if 10*mean < 9*usual[k] || 10*mean > 11*usual[k] || packed < 35 || len(sizes) < 20 || len(keys) != count {
			t.Errorf("%s: want about %d bytes, at least 35 compressed, 20 sizes and %d keys; got %d keys", k, usual[k], count, len(keys))
		}
	}
}

func compressedSize(data []byte) int {
	var packed bytes.Buffer
	w, _ := flate.NewWriter(&packed, flate.DefaultCompression) // the level is valid
	w.Write(data)
	w.Close()
	return packed.Len()
}

func TestParse(t *testing.T) {
	for _, want := range All() {
		if got, err := Parse(want.String()); got != want || err != nil {
			t.Errorf("got %v, %v, want %v", got, err, want)
		}
	}
	if _, err := Parse("rails"); err == nil || !strings.Contains(err.Error(), "laravel") {
		t.Errorf("got %v, want an error that lists the kinds", err)
	}
}

func BenchmarkSave(b *testing.B) {
	for _, k := range All() {
		b.Run(k.String(), func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				k.Save(i, 1)
			}
		})
	}
}

// mark matches what the store adds to a session, or changes in it.
var mark = regexp.MustCompile(`(?s),"holdfast_mark":"\w+"|\(X\r...holdfast_markX\x10...\w{16}u|holdfast_mark\W+s:16:"\w+`)
