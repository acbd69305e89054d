package base

// Signal wakes the goroutine that receives from it. While that is busy, several signals count as
// one.
type Signal chan struct{}

func NewSignal() Signal { return make(Signal, 1) }

func (s Signal) Send() {
	select {
	case s <- struct{}{}:
	default:
	}
}
