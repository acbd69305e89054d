package agent

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/fsm/wire"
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
