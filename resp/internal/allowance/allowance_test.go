package allowance

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
)

func TestAllowanceFollowsItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a Allowance
		granted := make(chan int64, 10)
		ask := func(ctx context.Context, bytes int64) {
			go func() {
				if a.Acquire(ctx, bytes) == nil {
					granted <- bytes
				}
			}()
			synctest.Wait()
		}
		want := func(when string, want ...int64) {
			t.Helper()
			synctest.Wait()
			var got []int64
			for len(granted) > 0 {
				got = append(got, <-granted)
			}
			if !slices.Equal(got, want) {
				t.Fatalf("%s: got %v, want %v", when, got, want)
			}
		}
		a.SetLimit(100)
		ask(t.Context(), 60)
		impatient, cancel := context.WithCancel(t.Context())
		ask(impatient, 50)
		ask(t.Context(), 10)
		want("nobody overtakes", 60)
		cancel()
		want("the first waiter has left", 10)

		ask(t.Context(), 80)
		a.SetLimit(40)
		ask(t.Context(), 20)
		a.Release(10)
		want("more than the lower limit is in use")
		a.Release(60)
		want("a waiter beyond the limit holds nobody up", 20)
		a.SetLimit(100)
		want("the limit has risen", 80)
		if a.TryAcquire(1) {
			t.Error("took a byte beyond the limit")
		}
	})
}
