package fsm

// execV2 is Tx.exec before the cluster version atomicTransactions: an exceeded limit fails only its own command, not
// the transaction.
func (tx *Tx) execV2(calls []Call) Reply {
	var b Builder
	b.Array(len(calls))
	for _, call := range calls {
		b.Append(tx.answer(call))
	}
	return b.Reply()
}

// checkWorkV2 is checkWork before VersionLimitSettings, with fixed limits. done is the request's work so far.
func (tx *Tx) checkWorkV2(done int) {
	switch {
	case tx.readOnly && done > maxReadingWork:
		panic(refusal{errLongRead})
	case tx.limited && done > maxRequestWork:
		panic(refusal{errTooMuchWork})
	}
}
