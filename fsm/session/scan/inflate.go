package scan

import "hash/adler32"

// This file implements zlib (RFC 1950) and DEFLATE (RFC 1951) decompression. compress/flate would not be deterministic
// enough: which damaged streams it accepts, and how far it reads, may change with a Go release.

const (
	maxBlocks = 1024
	blockWork = 1024 // units of Result.Work for building the Huffman codes of one DEFLATE block
)

// inflate decompresses a zlib stream, and makes the result the scanner's input.
func (s *Scanner) inflate(stream []byte) {
	z := inflater{reader: reader{in: stream}, out: s.made, start: len(s.made)}
	header := z.bigEndian(2)
	z.require(header&0x8f20 == 0x0800 && header%31 == 0) // method deflate, no preset dictionary, valid check bits
	for blocks, final := 0, false; !final && z.require(blocks < maxBlocks); blocks++ {
		s.work += blockWork
		final = z.bits(1) == 1
		z.block()
	}
	s.made = z.out
	out := z.out[z.start:]
	s.work += 8*z.at + len(out) // each input byte counts as 8 units of work, because codes are read bit by bit
	z.require(z.bigEndian(4) == uint64(adler32.Checksum(out)))
	if s.require(z.finished()) {
		s.reset(out)
	}
}

type inflater struct {
	reader
	out         []byte
	start       int // where this stream's output begins in out
	held, count int // input bits that were read but not yet used, and their number, which is below 8
}

func (z *inflater) bits(n int) int {
	for ; z.count < n; z.count += 8 {
		z.held |= int(z.next()) << z.count
	}
	v := z.held & (1<<n - 1)
	z.held, z.count = z.held>>n, z.count-n
	return v
}

func (z *inflater) fits(n int) bool { return z.require(len(z.out)-z.start+n <= MaxValueBytes) }

func (z *inflater) block() {
	var lengths [288 + 32]uint8
	literals, distances := 288, 32
	switch z.bits(2) {
	case 0: // a stored (uncompressed) block
		z.held, z.count = 0, 0
		n := z.littleEndian(2)
		complement := z.littleEndian(2)
		if z.require(n^complement == 0xffff) && z.fits(int(n)) {
			z.out = append(z.out, z.bytes(z.take(n))...)
		}
		return
	case 1: // a block with the fixed Huffman codes
		i := 0
		for _, run := range [...]struct{ end, bits int }{{144, 8}, {256, 9}, {280, 7}, {288, 8}, {320, 5}} {
			for ; i < run.end; i++ {
				lengths[i] = uint8(run.bits)
			}
		}
	case 2:
		literals, distances = z.bits(5)+257, z.bits(5)+1
		z.codeLengths(lengths[:literals+distances])
	default:
		z.bad = true
	}
	var literal, distance huffman
	z.require(literal.build(lengths[:literals]) && distance.build(lengths[literals:literals+distances]))
	for !z.bad {
		switch sym := z.symbol(&literal); {
		case sym == 256:
			return
		case sym > 256:
			z.match(sym-257, &distance)
		case z.fits(1):
			z.out = append(z.out, byte(sym))
		}
	}
}

// match decodes a length-distance pair, and copies that much earlier output. It computes the RFC's two tables, which
// are regular: the number of extra bits grows by one every four length codes, and every two distance codes.
func (z *inflater) match(code int, distances *huffman) {
	length := code + 3
	if code >= 28 {
		length = 258
	} else if extra := code/4 - 1; extra > 0 {
		length = (4+code%4)<<extra + 3 + z.bits(extra)
	}
	far := z.symbol(distances)
	distance := far + 1
	if extra := far/2 - 1; extra > 0 {
		distance = (2+far%2)<<extra + 1 + z.bits(extra)
	}
	if z.require(code <= 28 && far < 30 && distance <= len(z.out)-z.start) && z.fits(length) {
		for range length {
			z.out = append(z.out, z.out[len(z.out)-distance])
		}
	}
}

func (z *inflater) codeLengths(lengths []uint8) {
	order := [19]uint8{16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15}
	var own [19]uint8
	for _, sym := range order[:z.bits(4)+4] {
		own[sym] = uint8(z.bits(3))
	}
	var code huffman
	z.require(code.build(own[:]))
	for i := 0; i < len(lengths) && !z.bad; {
		length, repeat := uint8(0), 1
		switch sym := z.symbol(&code); {
		case sym < 16:
			length = uint8(sym)
		case sym == 17:
			repeat = 3 + z.bits(3)
		case sym == 18:
			repeat = 11 + z.bits(7)
		case z.require(i > 0):
			length, repeat = lengths[i-1], 3+z.bits(2)
		}
		for ; repeat > 0 && z.require(i < len(lengths)); repeat-- {
			lengths[i] = length
			i++
		}
	}
}

// huffman is a canonical Huffman code: the number of codes of each length, and the symbols in code order.
type huffman struct {
	counts  [16]uint16
	symbols [288]uint16
}

// build constructs the code from each symbol's code length, and returns false if it is oversubscribed. An incomplete
// code is accepted, and fails only when an unassigned code is read.
func (h *huffman) build(lengths []uint8) bool {
	for _, n := range lengths {
		h.counts[n]++
	}
	var next [17]uint16
	used := 0
	for n := 1; n < 16; n++ {
		next[n+1] = next[n] + h.counts[n]
		used += int(h.counts[n]) << (15 - n)
	}
	for sym, n := range lengths {
		if n > 0 {
			h.symbols[next[n]] = uint16(sym)
			next[n]++
		}
	}
	return used <= 1<<15
}

func (z *inflater) symbol(h *huffman) int {
	rank, shorter := 0, 0 // the code's rank among the codes of its length, and the number of shorter codes
	for _, count := range h.counts[1:] {
		rank = rank<<1 | z.bits(1)
		if rank < int(count) {
			return int(h.symbols[shorter+rank])
		}
		rank, shorter = rank-int(count), shorter+int(count)
	}
	z.bad = true
	return 0
}
