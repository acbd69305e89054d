package outbox

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
)

// A deferred group is ahead of all newer ones in the next batch, however soon that is taken, and nothing follows that batch.
func TestNothingOvertakesDeferredGroup(t *testing.T) {
	for range 20 { // the goroutine that resubmits the group may or may not be first
		synctest.Test(t, testNothingOvertakesDeferredGroup)
	}
}

func testNothingOvertakesDeferredGroup(t *testing.T) {
	o := New(time.Second, 1<<20, func() {})
	o.Register(7)
	defer o.Abort()
	var sent []string
	write := func(name string) {
		note := func(fsm.RequestID, int) { sent = append(sent, name) }
		go o.Write(t.Context(), []fsm.Request{{Calls: []fsm.Call{call("INCR k")}, OnSend: note}}, 0)
		time.Sleep(time.Millisecond)
	}
	take := func() Batch {
		sent = nil
		return o.Take(1<<20, new([]byte))
	}
	write("old")
	b := take()
	write("new")
	o.Answered(b, Answer{Replies: []fsm.Reply{fsm.ErrorReply(fsm.ErrPutOff)}, Fates: fsm.Fates{fsm.FateDeferred}})
	b = take()
	if b.ID == 0 {
		synctest.Wait()
		b = take()
	}
	want := []string{"old", "new"}
	if !slices.Equal(sent, want) || b.Room(16) != 0 {
		t.Errorf("got the groups %q and room for %d batches, want %q and none", sent, b.Room(16), want)
	}
	o.Resend(b.ID)
	take()
	if !slices.Equal(sent, want) {
		t.Errorf("after a resend, got the groups %q, want %q", sent, want)
	}
}
