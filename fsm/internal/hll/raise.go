package hll

import "slices"

// RaiseAll merges r into h, so that each register is the maximum of the two, and returns the result. It may change the
// bytes of h. sparseBytes is the length beyond which a sparse sketch becomes dense.
func (h Sketch) RaiseAll(r *Registers, sparseBytes int) (raised Sketch, err error) {
	from := firstRun
	for register, rank := range r {
		if rank > 0 && err == nil {
			h, from, err = h.raise(from, register, rank, sparseBytes)
		}
	}
	return h, err
}

// Raise sets a register to the maximum of its current value and rank, and returns the resulting sketch. It may change
// the bytes of h. sparseBytes is the length beyond which a sparse sketch becomes dense.
func (h Sketch) Raise(register int, rank byte, sparseBytes int) (Sketch, error) {
	h, _, err := h.raise(firstRun, register, rank, sparseBytes)
	return h, err
}

// raise implements Raise. It splits, merges and converts the runs of a sparse sketch exactly as Redis does, so that the
// bytes are identical.
//
// The parameter from is the run at which the search for the register starts. The result before is the run that precedes
// the register's run; pass it as from to raise a later register without searching from the beginning.
func (h Sketch) raise(from runStart, register int, rank byte, sparseBytes int) (raised Sketch, before runStart, err error) {
	if h.IsDense() {
		h.RaiseDense(register, rank)
		return h, from, nil
	}
	found, before := h.find(from, register)
	if found.at >= len(h) {
		return nil, from, ErrCorrupt
	}
	old, size := h.runAt(found.at)
	if old.rank >= rank {
		return h, before, nil
	}
	var split [5]byte
	parts := appendRun(split[:0], registerRun{old.rank, register - found.first})
	if rank <= maxSparseRank {
		parts = appendRun(parts, registerRun{rank, 1})
	}
	parts = appendRun(parts, registerRun{old.rank, found.first + old.length - 1 - register})
	if more := len(parts) - size; rank > maxSparseRank || more > 0 && len(h)+more > sparseBytes {
		h, err = h.ToDense()
		if err == nil {
			h.RaiseDense(register, rank)
		}
		return h, from, err
	}
	h = slices.Replace(h, found.at, found.at+size, parts...).mergeRuns(before.at)
	h.ForgetEstimate()
	return h, before, nil
}

// Has reports whether a register already has at least the given rank, in which case Raise would change nothing.
func (h Sketch) Has(register int, rank byte) bool {
	if h.IsDense() {
		return h.denseRank(register) >= rank
	}
	found, _ := h.find(firstRun, register)
	if found.at >= len(h) {
		return false
	}
	run, _ := h.runAt(found.at)
	return run.rank >= rank
}

// denseRank returns the rank of a register in the dense form.
func (h Sketch) denseRank(register int) byte {
	at, shift := HeaderBytes+register*6/8, register*6%8
	rank := h[at] >> shift
	if shift > 2 {
		rank |= h[at+1] << (8 - shift)
	}
	return rank & 63
}

// DenseSpan returns the half-open range of byte offsets that RaiseDense may change for a register. RaiseDense also
// changes the cached estimate, which is not in that range.
func DenseSpan(register int) (from, to int) {
	from = HeaderBytes + register*6/8
	return from, min(from+2, denseBytes)
}

// RaiseDense sets a register of a dense sketch to the maximum of its current value and rank, in place. If that changes
// the register, it marks the cached estimate as stale.
func (h Sketch) RaiseDense(register int, rank byte) {
	if h.denseRank(register) >= rank {
		return
	}
	at, shift := HeaderBytes+register*6/8, register*6%8
	h[at] = h[at]&^(63<<shift) | rank<<shift
	if shift > 2 {
		h[at+1] = h[at+1]&^(63>>(8-shift)) | rank>>(8-shift)
	}
	h.ForgetEstimate()
}

// ToDense returns a copy of a sparse sketch in the dense form.
func (h Sketch) ToDense() (Sketch, error) {
	var r Registers
	if err := r.RaiseTo(h); err != nil {
		return nil, err
	}
	dense := make(Sketch, denseBytes)
	copy(dense, h[:HeaderBytes])
	dense[formOffset] = denseForm
	for register, rank := range r {
		if rank > 0 {
			dense.RaiseDense(register, rank)
		}
	}
	return dense, nil
}

// registerRun is a run of the sparse form: registers with the same rank.
type registerRun struct {
	rank   byte
	length int
}

// runAt decodes the sparse run at the byte offset at. size is the length of its encoding in bytes.
func (h Sketch) runAt(at int) (run registerRun, size int) {
	switch b := h[at]; {
	case b>>7 == 1:
		return registerRun{b>>2&31 + 1, int(b&3) + 1}, 1
	case b>>6 == 0:
		return registerRun{0, int(b) + 1}, 1
	case at+1 == len(h): // corrupt: the second byte of a two-byte run is missing
		return registerRun{0, int(b&63)<<8 + 1}, 1
	default:
		return registerRun{0, (int(b&63)<<8 | int(h[at+1])) + 1}, 2
	}
}

// appendRun appends the sparse encoding of a run. A run of length 0 takes no bytes.
func appendRun(b []byte, run registerRun) []byte {
	last := run.length - 1
	switch {
	case run.length == 0:
		return b
	case run.rank > 0:
		return append(b, 1<<7|(run.rank-1)<<2|byte(last))
	case run.length <= 64:
		return append(b, byte(last))
	}
	return append(b, 1<<6|byte(last>>8), byte(last))
}

// runStart is the position at which a run of a sparse sketch begins.
type runStart struct{ at, first int } // the run's byte offset in the sketch, and the number of its first register

var firstRun = runStart{at: HeaderBytes}

// find returns the position of the run that contains a register in a sparse sketch. The search starts at the position
// from. before is the position of the preceding run, or equals from if the search passed no run. If no run contains the
// register, found is the end of h.
func (h Sketch) find(from runStart, register int) (found, before runStart) {
	found, before = from, from
	for found.at < len(h) {
		run, size := h.runAt(found.at)
		end := runStart{found.at + size, found.first + run.length}
		if register < end.first {
			break
		}
		found, before = end, found
	}
	return found, before
}

// mergeRuns merges adjacent sparse runs of equal nonzero rank. It starts at the byte offset at, and examines only the
// few runs that a change of one register can have affected.
func (h Sketch) mergeRuns(at int) Sketch {
	for range 5 {
		if at >= len(h) {
			break
		}
		run, size := h.runAt(at)
		if run.rank > 0 && at+1 < len(h) {
			next, _ := h.runAt(at + 1)
			if sum := run.length + next.length; next.rank == run.rank && sum <= maxSparseRun {
				h = slices.Replace(h, at, at+2, appendRun(nil, registerRun{run.rank, sum})...)
				continue
			}
		}
		at += size
	}
	return h
}
