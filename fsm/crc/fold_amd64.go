package crc

var canFold = hasCLMUL()

func hasCLMUL() bool

// fold multiplies each 16-byte lane of state by x^512 and adds the next 64 bytes of p, until p is used up. low and
// high are the factors for the two halves of a lane. The length of p must be a positive multiple of 64.
//
//go:noescape
func fold(state *[foldBytes]byte, p []byte, low, high uint64)
