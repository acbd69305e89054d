package fsm

// checkMemoryUsage validates the SAMPLES option of MEMORY USAGE. The option has no effect, because the estimate does
// not visit the elements.
func checkMemoryUsage(args [][]byte) error {
	for i := 3; i < len(args); i += 2 {
		if !is(args[i], "SAMPLES") || i+1 == len(args) {
			return ErrSyntax
		}
		n, err := intArg(args[i+1])
		switch {
		case err != nil:
			return err
		case n < 0:
			return ErrSyntax
		}
	}
	return nil
}

// memoryUsageCommand implements MEMORY USAGE: it replies with the bytes that a key counts against maxmemory. The
// estimate depends only on the content, so that every node gives the same answer. It is within a third of the real
// memory: see TestMemoryUsage.
func memoryUsageCommand(tx *Tx, args [][]byte) (Reply, error) {
	if err := checkMemoryUsage(args); err != nil {
		return nil, err
	}
	s := tx.lookup(args[2])
	if s.missing() {
		return Nil, nil
	}
	return Int(int64(s.object.memory())), nil
}
