package scan

import "bytes"

// reader is a cursor over the input, with a sticky error flag, bad. After a failure every read yields zeros, so a
// scanner needs to check the flag only in its loops. Lengths stay uint64 until they are known to fit the input.
type reader struct {
	in    []byte
	at    int
	depth int
	bad   bool
}

// span is a range of byte offsets in a reader's input.
type span struct{ from, to int32 }

func (r *reader) bytes(s span) []byte { return r.in[s.from:s.to] }

func (r *reader) is(s span, text string) bool { return string(r.bytes(s)) == text }

func (r *reader) require(ok bool) bool {
	if !ok {
		r.bad = true
	}
	return !r.bad
}

func (r *reader) finished() bool { return r.require(r.at == len(r.in)) }

// enter increments the nesting depth, and fails beyond MaxDepth. It must be paired with leave, whatever it returns.
func (r *reader) enter() bool {
	r.depth++
	return r.require(r.depth <= MaxDepth)
}

func (r *reader) leave() { r.depth-- }

func (r *reader) take(n uint64) span {
	if !r.require(n <= uint64(len(r.in)-r.at)) {
		return span{}
	}
	from := r.at
	r.at += int(n)
	return span{int32(from), int32(r.at)}
}

func (r *reader) next() byte {
	if !r.require(r.at < len(r.in)) {
		return 0
	}
	r.at++
	return r.in[r.at-1]
}

// accept consumes text if the input continues with it, and reports whether it did.
func (r *reader) accept(text string) bool {
	if r.bad || len(r.in)-r.at < len(text) || string(r.in[r.at:r.at+len(text)]) != text {
		return false
	}
	r.at += len(text)
	return true
}

func (r *reader) expect(text string) { r.require(r.accept(text)) }

// until consumes the input through the next occurrence of the byte c, and returns what precedes that byte.
func (r *reader) until(c byte) span {
	n := bytes.IndexByte(r.in[r.at:], c)
	if !r.require(n >= 0) {
		return span{}
	}
	s := r.take(uint64(n))
	r.at++
	return s
}

func (r *reader) bigEndian(size uint64) (n uint64) {
	for _, c := range r.bytes(r.take(size)) {
		n = n<<8 | uint64(c)
	}
	return n
}

func (r *reader) littleEndian(size uint64) (n uint64) {
	for i, c := range r.bytes(r.take(size)) {
		n |= uint64(c) << (8 * i)
	}
	return n
}

// signed sign-extends n, a two's-complement number of size bytes, at most 8.
func signed(n, size uint64) int64 { return int64(n<<(64-8*size)) >> (64 - 8*size) }
