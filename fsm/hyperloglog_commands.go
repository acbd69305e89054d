package fsm

import (
	"slices"

	"holdfast/fsm/internal/hll"
)

var hyperloglogCommands = []Command{
	{Name: "PFADD", Arity: -2, Flags: Write | DenyOOM | Fast, Keys: firstKey, KeyFlags: "RW insert", Group: "hyperloglog", Since: "2.8.9",
		Summary: "Records elements in a HyperLogLog, and returns 1 if that has changed it.", Syntax: "key [element [element ...]]",
		Cost: "O(N) for N elements", Run: pfaddCommand},
	{Name: "PFCOUNT", Arity: -2, Flags: ReadOnly | MayReplicate | ChecksReply, Keys: allKeys, KeyFlags: "RW access", Group: "hyperloglog", Since: "2.8.9",
		Summary: "Estimates the cardinality of the union of one or more HyperLogLogs.", Syntax: "key [key ...]",
		Cost: "O(1), or O(N) for N keys", Run: pfcountCommand, Touch: pfcountTouch},
	{Name: "PFMERGE", Arity: -2, Flags: Write | DenyOOM, Keys: allKeys, KeyFlags: "RW access insert, RO access", Group: "hyperloglog", Since: "2.8.9",
		Summary: "Merges HyperLogLogs into the first one.", Syntax: "destkey [sourcekey [sourcekey ...]]",
		Cost: "O(N) for N keys", Run: pfmergeCommand},
}

var (
	errNotHyperloglog     = NewError("WRONGTYPE", "Key is not a valid HyperLogLog string value.")
	errDamagedHyperloglog = NewError("INVALIDOBJ", "Corrupted HLL object detected")
)

// hyperloglogAt returns the HyperLogLog at a key. The caller must not modify its bytes. ok is false if the key does not
// exist.
func hyperloglogAt(tx *Tx, key []byte) (h hll.Sketch, ok bool, err error) {
	b, ok, err := getString(tx, key)
	h = b
	if ok && !h.IsValid() {
		err = errNotHyperloglog
	}
	return h, ok, err
}

func pfaddCommand(tx *Tx, args [][]byte) (Reply, error) {
	h, ok, err := hyperloglogAt(tx, args[1])
	if err != nil {
		return nil, err
	}
	changes, copied := !ok, !ok
	if !ok {
		h = hll.New()
	}
	for _, element := range args[2:] {
		register, rank := hll.RankOf(element)
		if h.Has(register, rank) {
			continue // most elements change no register, and then the HyperLogLog need not be copied
		}
		changes = true
		if !copied && h.IsDense() {
			err = tx.raiseInPlace(args[1], register, rank)
			if err != nil {
				return nil, err
			}
			continue
		}
		if !copied {
			h, copied = slices.Clone(h), true
		}
		h, err = h.Raise(register, rank, tx.m.limits.sparseBytes)
		if err != nil {
			return nil, errDamagedHyperloglog
		}
	}
	if copied {
		h.ForgetEstimate()
		tx.replaceString(args[1], h)
	}
	if changes {
		tx.changed(stringEvent, "pfadd", args[1])
	}
	return Bool(changes), nil
}

// raiseInPlace increases a register of the dense HyperLogLog at a key to rank. It passes only the few bytes that change
// to Tx.openString, so that the rollback log need not copy the whole string.
func (tx *Tx) raiseInPlace(key []byte, register int, rank byte) error {
	if _, err := tx.openString(key, hll.EstimateOffset, hll.HeaderBytes); err != nil {
		return err
	}
	from, to := hll.DenseSpan(register)
	b, err := tx.openString(key, from, to)
	if err == nil {
		hll.Sketch(b).RaiseDense(register, rank)
	}
	return err
}

// pfcountCommand implements PFCOUNT. With a single key it caches the estimate in the HyperLogLog's header, which is a
// write. The command therefore goes through the log unless pfcountTouch can answer it.
func pfcountCommand(tx *Tx, args [][]byte) (Reply, error) {
	if reply, err := pfcountTouch(tx, args); reply != nil || err != nil {
		return reply, err
	}
	r, err := mergedRegisters(tx, args[1:])
	if err != nil {
		return nil, err
	}
	estimate := r.Estimate()
	b, err := tx.openString(args[1], hll.EstimateOffset, hll.HeaderBytes)
	if err != nil {
		return nil, err
	}
	hll.Sketch(b).SetEstimate(estimate)
	tx.m.noteChange(args[1])
	return Int(estimate), nil
}

// pfcountTouch answers a PFCOUNT that needs no write: one with several keys, with a missing key, or whose key has a
// valid cached estimate. Otherwise it returns a nil reply.
func pfcountTouch(tx *Tx, args [][]byte) (Reply, error) {
	if len(args) > 2 {
		r, err := mergedRegisters(tx, args[1:])
		if err != nil {
			return nil, err
		}
		return Int(r.Estimate()), nil
	}
	h, ok, err := hyperloglogAt(tx, args[1])
	if err != nil || !ok {
		return Int(0), err
	}
	if estimate, ok := h.CachedEstimate(); ok {
		return Int(estimate), nil
	}
	return nil, nil
}

// mergedRegisters returns the union of the HyperLogLogs at the keys: the maximum of each register.
func mergedRegisters(tx *Tx, keys [][]byte) (*hll.Registers, error) {
	r := new(hll.Registers)
	tx.surcharge(registersWork * (2 + len(keys)))
	for _, key := range keys {
		h, ok, err := hyperloglogAt(tx, key)
		if err == nil && ok && r.RaiseTo(h) != nil {
			err = errDamagedHyperloglog
		}
		if err != nil {
			return nil, err
		}
	}
	return r, nil
}

func pfmergeCommand(tx *Tx, args [][]byte) (Reply, error) {
	r, err := mergedRegisters(tx, args[1:])
	if err != nil {
		return nil, err
	}
	isDense := slices.ContainsFunc(args[1:], func(key []byte) bool {
		h, ok, _ := hyperloglogAt(tx, key)
		return ok && h.IsDense()
	})
	h, ok, _ := hyperloglogAt(tx, args[1])
	h = slices.Clone(h)
	if !ok {
		h = hll.New()
	}
	if isDense && !h.IsDense() {
		h, err = h.ToDense()
		if err != nil {
			return nil, errDamagedHyperloglog
		}
	}
	h, err = h.RaiseAll(r, tx.m.limits.sparseBytes)
	if err != nil {
		return nil, errDamagedHyperloglog
	}
	h.ForgetEstimate()
	tx.replaceString(args[1], h)
	tx.changed(stringEvent, "pfadd", args[1])
	return OK, nil
}
