// Package crc computes the CRC-64 of snapshots, with the same results as hash/crc64 but faster. For a custom
// polynomial, hash/crc64 processes short inputs bytewise and long ones 8 bytes at a time. Package crc processes 16
// bytes at a time (slicing-by-16), and uses carry-less multiplication on amd64.
package crc

import (
	"encoding/binary"
	"hash/crc64"
)

// Table holds the slicing-by-16 lookup tables for one polynomial. Row n gives a byte's contribution to the checksum
// when n more bytes follow it.
type Table [16]crc64.Table

// MakeTable returns the Table for a polynomial, which is given as for crc64.MakeTable.
func MakeTable(polynomial uint64) *Table {
	t := &Table{*crc64.MakeTable(polynomial)}
	for n := 1; n < len(t); n++ {
		for b, sum := range t[n-1] {
			t[n][b] = t[0][byte(sum)] ^ sum>>8
		}
	}
	return t
}

// Update returns the result of adding the bytes in p to the checksum sum, like crc64.Update.
func (t *Table) Update(sum uint64, p []byte) uint64 {
	sum = ^sum
	if canFold && len(p) >= 8*foldBytes {
		whole := len(p) &^ (foldBytes - 1)
		sum, p = t.folded(sum, p[:whole]), p[whole:]
	}
	return ^t.sliced(sum, p)
}

const foldBytes = 64

// folded is like Table.sliced, for a p whose length is a multiple of 64. It first reduces (folds) p by carry-less
// multiplication to 64 bytes that have the same CRC (Gopal et al., "Fast CRC Computation for Generic Polynomials Using
// PCLMULQDQ Instruction", 2009).
//
// The CRC's bit order is reflected: the value 1 represents the polynomial x^63, and each product is shifted by one bit.
// To compensate, the folding factors are x^575 and x^511 instead of x^576 and x^512.
func (t *Table) folded(sum uint64, p []byte) uint64 {
	var zeros [foldBytes]byte
	state := [foldBytes]byte(p)
	binary.LittleEndian.PutUint64(state[:], sum^binary.LittleEndian.Uint64(p))
	fold(&state, p[foldBytes:], t.sliced(1, zeros[:]), t.sliced(1, zeros[8:]))
	return t.sliced(0, state[:])
}

// sliced adds p to the checksum with slicing-by-16. Unlike Update, it does not invert the checksum before and after.
func (t *Table) sliced(sum uint64, p []byte) uint64 {
	for ; len(p) >= 16; p = p[16:] {
		rest := t[7][p[8]] ^ t[6][p[9]] ^ t[5][p[10]] ^ t[4][p[11]] ^ t[3][p[12]] ^ t[2][p[13]] ^ t[1][p[14]] ^ t[0][p[15]]
		sum ^= binary.LittleEndian.Uint64(p)
		sum = rest ^ t[15][byte(sum)] ^ t[14][byte(sum>>8)] ^ t[13][byte(sum>>16)] ^ t[12][byte(sum>>24)] ^
			(t[11][byte(sum>>32)] ^ t[10][byte(sum>>40)] ^ t[9][byte(sum>>48)] ^ t[8][sum>>56])
	}
	for _, b := range p {
		sum = t[0][byte(sum)^b] ^ sum>>8
	}
	return sum
}
