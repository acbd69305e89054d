// Package rdbenc is the codec of Redis's RDB files and DUMP payloads. It knows nothing of how values are kept in memory.
//
// Reader and Writer handle lengths, strings and checksums. The Unpackers and DecompressLZF decode the compact encodings
// inside strings: listpack, ziplist, zipmap, intset and LZF. All decoders validate untrusted input. Listpacks can also be
// written, because streams keep their entries in that form.
package rdbenc

import "fmt"

// Unpacker decodes a collection that Redis has serialized as a single string. It passes each element to visit,
// integers in decimal; the slice is valid only during that call. It validates the whole string, and its error
// names the offset of the corruption.
type Unpacker func(blob []byte, visit func(element []byte) error) error

// Corrupt returns the error for a blob, a serialized collection in the named encoding, that is invalid at offset at.
func Corrupt(encoding string, blob []byte, at int, problem string) error {
	return fmt.Errorf("%s of %d bytes, corrupt at offset %d: %s", encoding, len(blob), at, problem)
}
