package rdbenc

import (
	"bytes"
	"strings"
	"testing"
)

// lzfCompress compresses in the simplest way: it always uses the longest earlier match.
func lzfCompress(in []byte) (out []byte) {
	var literals []byte
	flush := func() {
		for len(literals) > 0 {
			n := min(32, len(literals))
			out = append(append(out, byte(n-1)), literals[:n]...)
			literals = literals[n:]
		}
	}
	for i := 0; i < len(in); {
		best, from := 0, 0
		for j := max(0, i-8192); j < i; j++ {
			n := 0
			for i+n < len(in) && in[j+n] == in[i+n] && n < 264 {
				n++
			}
			if n > best {
				best, from = n, j
			}
		}
		if best < 3 {
			literals = append(literals, in[i])
			i++
			continue
		}
		flush()
		back, length := i-from-1, best-2
		if length < 7 {
			out = append(out, byte(length<<5|back>>8), byte(back))
		} else {
			out = append(out, byte(7<<5|back>>8), byte(length-7), byte(back))
		}
		i += best
	}
	flush()
	return out
}

func FuzzLZF(f *testing.F) {
	for _, seed := range []string{"", "a", "aaaaaaaaaaaaaaaaaaaaaaaaaa", "abcabcabcabcabcabd", strings.Repeat("x", 600), "\x00aa\xe0\x07\x00", "\xff\xff\xff"} {
		f.Add([]byte(seed), uint16(len(seed)))
	}
	f.Fuzz(func(t *testing.T, data []byte, size uint16) {
		if len(data) > 400 {
			return
		}
		if out, err := DecompressLZF(data, uint64(size)); err == nil && len(out) != int(size) {
			t.Errorf("%d bytes, want %d", len(out), size)
		}
		packed := lzfCompress(data)
		if out, err := DecompressLZF(packed, uint64(len(data))); err != nil || !bytes.Equal(out, data) {
			t.Errorf("%q packed is %q, unpacked %q, %v", data, packed, out, err)
		}
		if _, err := DecompressLZF(packed, uint64(len(data))+1); err == nil {
			t.Error("longer than it is")
		}
	})
}
