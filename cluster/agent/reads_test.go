package agent

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/internal/agentproto"
)

// Long commands of several clients do not share a message: a node refuses one that is too long, and closes the connection.
func TestLongCommandsGoAlone(t *testing.T) { synctest.Test(t, testLongCommandsGoAlone) }

func testLongCommandsGoAlone(t *testing.T) {
	const length = 3 * maxBatchBytes
	var longest atomic.Int64
	a := openAt(t, dialNode(t, func(kind, message string) string {
		if kind == "OPEN" {
			return opened()
		}
		longest.Store(max(longest.Load(), int64(len(message))))
		time.Sleep(50 * time.Millisecond) // more clients come meanwhile
		d := wire.Decoder{Buf: []byte(message)}
		if kind == "PUBLISH" {
			d.Bytes() // the secret, and the number of the first message
		} else {
			d.Bool() // local, and the limit of the replies
		}
		d.Uint()
		var e wire.Encoder
		replies := make([]fsm.Reply, d.Count())
		for i := range replies {
			replies[i] = fsm.Int(1)
		}
		fsm.AppendReplies(&e, replies)
		return string(e.Buf)
	}))
	long := []byte(strings.Repeat("x", length))
	var clients sync.WaitGroup
	for range 8 {
		clients.Go(func() {
			if _, err := a.Read(t.Context(), []fsm.Call{{Args: [][]byte{[]byte("GET"), long}}}, 1); err != nil {
				t.Error(err)
			}
			if _, err := a.Publish(t.Context(), []fsm.Call{{Args: [][]byte{[]byte("PUBLISH"), long, nil}}}); err != nil {
				t.Error(err)
			}
		})
	}
	clients.Wait()
	if longest := longest.Load(); longest < length || longest > length+1000 {
		t.Errorf("a message had %d bytes", longest)
	}
}

// Reads that arrive during a quick message share the next one. A slow message holds up the others only briefly.
func TestReadsPassOnlySlowMessages(t *testing.T) { synctest.Test(t, testReadsPassOnlySlowMessages) }

func testReadsPassOnlySlowMessages(t *testing.T) {
	var messages atomic.Int64
	a := openAt(t, dialNode(t, func(kind, message string) string {
		if kind == "OPEN" {
			return opened()
		}
		m, err := agentproto.DecodeRead([]byte(message))
		if kind != "READ" || err != nil {
			return "-ERR unknown subcommand"
		}
		messages.Add(1)
		delay, _ := time.ParseDuration(string(m.Calls[0].Args[1]))
		time.Sleep(delay)
		return string(agentproto.ReadAnswer{Replies: slices.Repeat([]fsm.Reply{fsm.Nil}, len(m.Calls))}.Encode())
	}))
	read := func(delay time.Duration) {
		if _, err := a.Read(t.Context(), []fsm.Call{{Args: [][]byte{[]byte("GET"), []byte(delay.String())}}}, 1); err != nil {
			t.Error(err)
		}
	}
	for first, longest := range map[time.Duration]time.Duration{bypassAfter / 2: bypassAfter / 2, 8 * bypassAfter: bypassAfter} {
		messages.Store(0)
		var clients sync.WaitGroup
		clients.Go(func() { read(first) })
		synctest.Wait()
		for range 5 {
			clients.Go(func() {
				begun := time.Now()
				read(0)
				if took := time.Since(begun); took != longest {
					t.Errorf("behind a message of %v, a read took %v, want %v", first, took, longest)
				}
			})
			synctest.Wait()
		}
		time.Sleep(longest)
		synctest.Wait()
		if got := messages.Load(); got != 2 {
			t.Errorf("behind a message of %v: %d messages in all, want 2", first, got)
		}
		begun := time.Now()
		if read(0); time.Since(begun) > 0 {
			t.Errorf("behind a message of %v, a later read waits again", first)
		}
		clients.Wait()
	}
}
