package text

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf8"

	"holdfast/resp/text/texttest"
)

func TestEveryFormDecodesAlike(t *testing.T) {
	alphabet := []rune("ab \t\n\n#é€語😀\ufffd")
	for seed := range uint64(30) {
		random := rand.New(rand.NewPCG(seed, 0))
		want := []rune{'{'}
		for range random.IntN(1 << (seed % 14)) { // up to several buffers
			want = append(want, alphabet[random.IntN(len(alphabet))])
		}
		for name, data := range texttest.Forms(string(want)) {
			whole, err := Decode(data)
			dripped, dripErr := io.ReadAll(NewReader(iotest.OneByteReader(bytes.NewReader(data))))
			if err != nil || dripErr != nil || whole != string(want) || string(dripped) != whole {
				t.Fatalf("seed %d, %s: got %q (%v) and %q (%v), want %q", seed, name, whole, err, dripped, dripErr, string(want))
			}
		}
	}
}

func TestFaultsNameTheirLine(t *testing.T) {
	for data, want := range map[string]string{
		"a\r\nb\rZo\xeb\n":              "line 3 is not UTF-8",
		"ab\n\xe2\x82":                  "line 2 is not UTF-8",
		"ab\nc\x00d\x00":                "line 2 has a NUL",
		"\xff\xfe\x00\x00a\x00\x00\x00": "line 1 has a NUL",
		"a\x00\n\x00\x00\xd8b\x00":      "line 2 is not valid UTF-16",
		"\xfe\xff\x00a\x00":             "line 1 is not valid UTF-16",
	} {
		if _, err := Decode([]byte(data)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", data, err, want)
		}
	}
}

func TestReadErrorIsPassedOn(t *testing.T) {
	broken := io.MultiReader(strings.NewReader("ab\xe2\x82"), iotest.ErrReader(io.ErrUnexpectedEOF))
	if _, err := io.ReadAll(NewReader(broken)); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("got %v, want the error of the source", err)
	}
}

func TestLines(t *testing.T) {
	got, err := Lines([]byte("\ufeff# ge\xe4ndert\r\n\r\n \u00a0a b\t\n\ufeffc\u200b\n\x1a"))
	want := []Line{{1, "# ge\xe4ndert"}, {3, "a b"}, {4, "c"}}
	if err != nil || !slices.Equal(got, want) {
		t.Fatalf("got %v, %v, want %v", got, err, want)
	}
	if !got[0].IsComment() || got[0].Check() == nil || got[1].IsComment() || got[1].Check() != nil {
		t.Error("only the first line is a comment, and only it is not UTF-8")
	}
}

func FuzzDecode(f *testing.F) {
	for _, data := range texttest.Forms("a é\n😀\n") {
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		whole, err := Decode(data)
		dripped, dripErr := io.ReadAll(NewReader(iotest.OneByteReader(bytes.NewReader(data))))
		if whole != string(dripped) || (err == nil) != (dripErr == nil) || !utf8.ValidString(whole) || strings.ContainsAny(whole, "\r\x00") {
			t.Fatalf("got %q (%v), and byte by byte %q (%v)", whole, err, dripped, dripErr)
		}
	})
}
