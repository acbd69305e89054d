package readindex

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/outbox"
)

// sentRPCs answers each RPC after a millisecond. The index in the answer is the number
// of the RPC.
type sentRPCs struct{ sent []time.Time }

func (q *sentRPCs) start(done func(Point, error)) {
	q.sent = append(q.sent, time.Now())
	number := uint64(len(q.sent))
	time.AfterFunc(time.Millisecond, func() { done(Point{Index: number}, nil) })
}

// An RPC never answers a read that came after it was sent. All reads that come while one is on
// its way share the next.
func TestBatcherAsksAfterwards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q sentRPCs
		b := &batcher{start: q.start}
		answers := make(chan uint64, 10)
		ask := func() {
			point, err := b.confirm(t.Context())
			if err != nil {
				t.Error(err)
			}
			answers <- point.Index
		}
		go ask()
		time.Sleep(time.Millisecond / 2)
		for range 5 { // the first RPC is in flight
			go ask()
		}
		time.Sleep(10 * time.Millisecond)
		synctest.Wait()
		if got := <-answers; got != 1 {
			t.Errorf("the first was answered by question %d", got)
		}
		for range 5 {
			if got := <-answers; got != 2 {
				t.Errorf("one of those who came later was answered by question %d", got)
			}
		}
		if len(q.sent) != 2 {
			t.Errorf("%d sentRPCs", len(q.sent))
		}
	})
}

// If an RPC is never answered, its reads do not wait for ever. A late answer to it does no
// harm.
func TestBatcherAbort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var late func(Point, error)
		b := &batcher{start: func(done func(Point, error)) { late = done }}
		failed := make(chan error, 1)
		go func() {
			_, err := b.confirm(context.Background())
			failed <- err
		}()
		time.Sleep(time.Second)
		b.abort(time.Now().Add(-2*time.Second), outbox.ErrNoLeader)
		select {
		case err := <-failed:
			t.Fatalf("a question of one second was given up: %v", err)
		default:
		}
		b.abort(time.Now(), outbox.ErrNoLeader)
		if err := <-failed; !errors.Is(err, outbox.ErrNoLeader) {
			t.Errorf("got %v", err)
		}
		synctest.Wait()
		late(Point{}, nil)
		go b.confirm(t.Context())
		synctest.Wait()
		late(Point{}, nil)
	})
}
