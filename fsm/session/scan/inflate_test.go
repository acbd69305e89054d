package scan

import (
	"bytes"
	"compress/zlib"
	"io"
	"math/rand/v2"
	"testing"
)

func deflate(data []byte, level int) []byte {
	var out bytes.Buffer
	w, _ := zlib.NewWriterLevel(&out, level)
	_, _ = w.Write(data) // a Buffer does not fail
	_ = w.Close()
	return out.Bytes()
}

func inflated(stream []byte) ([]byte, bool) {
	var s Scanner
	s.inflate(stream)
	return s.in, !s.bad
}

func TestInflate(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for i := range 48 {
		var data []byte
		for size := r.IntN(4 << (i / 3)); len(data) < size; {
			data = append(data, byte(r.IntN(1+r.IntN(256))))
			from := r.IntN(len(data))
			data = append(data, data[from:min(len(data), from+r.IntN(1<<r.IntN(10)))]...)
		}
		level := []int{zlib.HuffmanOnly, zlib.NoCompression, zlib.BestSpeed, zlib.BestCompression}[i%4]
		stream := deflate(data, level)
		if got, ok := inflated(stream); !ok || !bytes.Equal(got, data) {
			t.Fatalf("%d bytes at level %d: got %d, %v", len(data), level, len(got), ok)
		}
		stream[len(stream)-1]++
		if _, ok := inflated(stream); ok {
			t.Fatal("a wrong checksum was accepted")
		}
	}
}

func TestInflateLimit(t *testing.T) {
	for _, size := range []int{MaxValueBytes, MaxValueBytes + 1} {
		if _, ok := inflated(deflate(make([]byte, size), zlib.BestSpeed)); ok != (size == MaxValueBytes) {
			t.Errorf("%d bytes: accepted = %v", size, ok)
		}
	}
}

// Where both accept a stream, they agree. The scanner also accepts incomplete codes.
func FuzzInflate(f *testing.F) {
	f.Add(deflate(bytes.Repeat([]byte("session of a user "), 40), zlib.BestCompression))
	f.Add(deflate(bytes.Repeat([]byte("aab"), 40), zlib.HuffmanOnly))
	f.Fuzz(func(t *testing.T, stream []byte) {
		got, ok := inflated(stream)
		if z, err := zlib.NewReader(bytes.NewReader(stream)); ok && err == nil {
			if want, err := io.ReadAll(z); err == nil && !bytes.Equal(got, want) {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
	})
}
