// Package texttest encodes a text in every form that package text reads, for tests.
package texttest

import (
	"encoding/binary"
	"strings"
	"unicode/utf16"
)

// Forms takes a text with LF line ends, and returns it in each combination of encoding, BOM and line end, keyed by the
// name of the combination.
func Forms(text string) map[string][]byte {
	forms := map[string][]byte{}
	for endName, end := range map[string]string{"LF": "\n", "CRLF": "\r\n", "CR": "\r"} {
		for bomName, bom := range map[string]string{"": "", " BOM": "\ufeff"} {
			saved, name := bom+strings.ReplaceAll(text, "\n", end), bomName+" "+endName
			forms["UTF-8"+name] = []byte(saved)
			forms["UTF-16LE"+name], _ = binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(saved)))
			forms["UTF-16BE"+name], _ = binary.Append(nil, binary.BigEndian, utf16.Encode([]rune(saved)))
		}
	}
	return forms
}
