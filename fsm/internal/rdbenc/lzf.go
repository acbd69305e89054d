package rdbenc

import "errors"

var errLZF = errors.New("corrupt LZF data")

// DecompressLZF decompresses a string that Redis has compressed with LibLZF, and fails unless the result has exactly
// size bytes. The input is a sequence of two kinds of items, which differ in their first byte c:
//
//	c < 32   c+1 literal bytes follow
//	c >= 32  a copy of earlier output. Its length is (c>>5)+2, and if c>>5 is 7, plus the next
//	         byte. The distance is 1 plus 13 bits: the low 5 of c and the last byte.
func DecompressLZF(in []byte, size uint64) ([]byte, error) {
	// Reject an impossible size before allocating. The bound is generous: each LZF item takes at least one byte of
	// input, and yields at most 264 bytes of output.
	if size > uint64(len(in))*264+264 {
		return nil, errLZF
	}
	out := make([]byte, 0, size)
	for i := 0; i < len(in); {
		control := int(in[i])
		i++
		if control < 32 {
			run := control + 1
			if i+run > len(in) || uint64(len(out)+run) > size {
				return nil, errLZF
			}
			out = append(out, in[i:i+run]...)
			i += run
			continue
		}
		length := control >> 5
		if length == 7 {
			if i >= len(in) {
				return nil, errLZF
			}
			length += int(in[i])
			i++
		}
		if i >= len(in) {
			return nil, errLZF
		}
		from := len(out) - (control&0x1f<<8 | int(in[i])) - 1
		i++
		length += 2
		if from < 0 || uint64(len(out)+length) > size {
			return nil, errLZF
		}
		for k := range length { // copy byte by byte, because a back-reference may overlap its own output
			out = append(out, out[from+k])
		}
	}
	if uint64(len(out)) != size {
		return nil, errLZF
	}
	return out, nil
}
