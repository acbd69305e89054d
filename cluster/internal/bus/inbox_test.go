package bus

import (
	"slices"
	"testing"
	"testing/synctest"
)

// A full inbox refuses RPCs. It answers the others in their order, and then has room again.
func TestInboxIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b inbox
		var answered []int
		release := make(chan struct{})
		b.add(0, func() { <-release })
		for i := range 4 {
			err := b.add(maxQueueBytes/2, func() { answered = append(answered, i) })
			if full := err == errInboxFull; full != (i >= 2) {
				t.Errorf("question %d: %v", i, err)
			}
		}
		close(release)
		synctest.Wait()
		b.add(2*maxQueueBytes, func() { answered = append(answered, 4) })
		synctest.Wait()
		if want := []int{0, 1, 4}; !slices.Equal(answered, want) {
			t.Errorf("got %v, want %v", answered, want)
		}
	})
}
