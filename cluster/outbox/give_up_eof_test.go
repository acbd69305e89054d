package outbox

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
)

// At the end of its client's input, a request that was sent still gets its reply. One that was not sent does not run.
func TestEndOfInputKeepsSentRequest(t *testing.T) {
	for sent, want := range map[bool]error{true: nil, false: ErrNoLeader} {
		synctest.Test(t, func(t *testing.T) {
			o := New(time.Minute, 1<<20, func() {})
			o.Register(1)
			ctx, end := context.WithCancelCause(t.Context())
			go func() {
				synctest.Wait()
				var b Batch
				if sent {
					b = o.Take(1<<20, new([]byte))
				}
				end(io.EOF)
				synctest.Wait()
				o.Answered(b, Answer{Replies: []fsm.Reply{fsm.OK}})
			}()
			pop := fsm.Request{Calls: []fsm.Call{{Args: [][]byte{[]byte("LPOP"), []byte("jobs")}}}}
			if _, err := o.Write(ctx, []fsm.Request{pop}, 0); err != want {
				t.Errorf("sent %v: got %v, want %v", sent, err, want)
			}
		})
	}
}
