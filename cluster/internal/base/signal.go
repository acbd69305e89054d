package base

// Signal wakes the goroutine that receives from it. Send never blocks, and signals sent while the receiver is busy are
// coalesced into one.
type Signal chan struct{}

func NewSignal() Signal { return make(Signal, 1) }

func (s Signal) Send() {
	select {
	case s <- struct{}{}:
	default:
	}
}
