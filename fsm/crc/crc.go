// Package crc computes the CRC-64 of snapshots. The results are those of hash/crc64. That package takes one byte at
// a time from a short input unless the polynomial is one of its own two, and 8 from a long one. This one takes 16
// (slicing-by-16).
package crc

import (
	"encoding/binary"
	"hash/crc64"
)

// Table is for one polynomial. Row n has what a byte adds to the checksum if n other bytes follow it.
type Table [16]crc64.Table

// MakeTable is like crc64.MakeTable.
func MakeTable(polynomial uint64) *Table {
	t := &Table{*crc64.MakeTable(polynomial)}
	for n := 1; n < len(t); n++ {
		for b, sum := range t[n-1] {
			t[n][b] = t[0][byte(sum)] ^ sum>>8
		}
	}
	return t
}

// Update is like crc64.Update.
func (t *Table) Update(sum uint64, p []byte) uint64 {
	sum = ^sum
	for ; len(p) >= 16; p = p[16:] {
		rest := t[7][p[8]] ^ t[6][p[9]] ^ t[5][p[10]] ^ t[4][p[11]] ^ t[3][p[12]] ^ t[2][p[13]] ^ t[1][p[14]] ^ t[0][p[15]]
		sum ^= binary.LittleEndian.Uint64(p)
		sum = rest ^ t[15][byte(sum)] ^ t[14][byte(sum>>8)] ^ t[13][byte(sum>>16)] ^ t[12][byte(sum>>24)] ^
			(t[11][byte(sum>>32)] ^ t[10][byte(sum>>40)] ^ t[9][byte(sum>>48)] ^ t[8][sum>>56])
	}
	for _, b := range p {
		sum = t[0][byte(sum)^b] ^ sum>>8
	}
	return ^sum
}
