package fairqueue

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/test/kit/need"
)

// Whoever takes, gives or gives up, only the last cost exceeds the limit, and nothing is left over.
func TestBudgetHolds(t *testing.T) {
	const limit, most = 100, 150
	seed := need.Seed(t)
	synctest.Test(t, func(t *testing.T) {
		b := &Budget{Limit: limit}
		var held atomic.Int64
		var clients sync.WaitGroup
		for i := range uint64(20) {
			dice := rand.New(rand.NewPCG(seed, i))
			clients.Go(func() {
				for range need.Count(200, 5000) {
					cost := 1 + dice.IntN(most)
					ctx, cancel := context.WithTimeout(t.Context(), time.Duration(dice.IntN(30)))
					if b.TryTake(cost) || b.Take(ctx, cost) {
						if now := held.Add(int64(cost)); now >= limit+most {
							t.Errorf("%d are held", now)
						}
						time.Sleep(time.Duration(dice.IntN(5)))
						held.Add(int64(-cost))
						b.Give(cost)
					}
					cancel()
				}
			})
		}
		clients.Wait()
		if b.used != 0 || b.wanted != 0 || len(b.waiting) != 0 {
			t.Errorf("%d are used, and %d wait for %d", b.used, len(b.waiting), b.wanted)
		}
	})
}

// Among 100 clients that each take 1000 for a second, a small cost waits for a few of them, and a huge one for about a round.
func TestWaitFollowsCost(t *testing.T) {
	for cost, most := range map[int]time.Duration{10: 10 * time.Second, 20_000: 150 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			b := &Budget{Limit: 1}
			ctx, cancel := context.WithCancel(t.Context())
			var clients sync.WaitGroup
			defer clients.Wait()
			defer cancel()
			for range 100 {
				clients.Go(func() {
					for ctx.Err() == nil && b.Take(ctx, 1000) {
						time.Sleep(time.Second)
						b.Give(1000)
					}
				})
			}
			for range 20 {
				time.Sleep(17 * time.Second)
				begun := time.Now()
				b.Take(ctx, cost)
				b.Give(cost)
				if waited := time.Since(begun); waited > most {
					t.Errorf("a cost of %d has waited for %v", cost, waited)
				}
			}
		})
	}
}
