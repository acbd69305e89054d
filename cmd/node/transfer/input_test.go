package transfer

import (
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func zipped(content string) string {
	var out strings.Builder
	z, _ := gzip.NewWriterLevel(&out, gzip.HuffmanOnly)
	io.WriteString(z, content)
	z.Close()
	return out.String()
}

// delivered returns the path of a file or a pipe with a content.
func delivered(t *testing.T, content string, compressed, piped bool) string {
	t.Helper()
	if compressed {
		content = zipped(content)
	}
	if !piped {
		return filepath.Join(folder(t, map[string]string{"input": content}), "input")
	}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	path := fmt.Sprint("/dev/fd/", r.Fd())
	t.Cleanup(func() { r.Close() })
	go func() {
		defer w.Close()
		io.WriteString(w, content)
	}()
	return path
}

// inputOf returns an input in memory, which cannot be rewound.
func inputOf(content string) (*input, error) {
	in := &input{name: "input", size: -1}
	return in, in.begin(strings.NewReader(content))
}

func TestInputRewinds(t *testing.T) {
	content := strings.Repeat("0123456789", 60_000)
	for form := range 4 {
		in, err := openInput(delivered(t, content, form&1 != 0, form&2 != 0), true)
		if err != nil {
			t.Fatal(err)
		}
		defer in.Close()
		for _, length := range []int{10, len(content), len(content)} {
			got, err := io.ReadAll(io.LimitReader(in, int64(length)))
			if err != nil || string(got) != content[:length] || in.offset() != int64(length) {
				t.Errorf("form %d: got %d of %d bytes, offset %d, %v", form, len(got), length, in.offset(), err)
			}
			if err := in.rewind(); err != nil {
				t.Fatal(err)
			}
		}
	}
}
