package bus

import (
	"bufio"
	"bytes"
	"net"
	"testing"
	"time"

	"holdfast/cluster/internal/rpc"
	"holdfast/test/kit/need"
)

// A peer that does not read, or is cut off, does not delay those who ask it. When it reads again,
// it gets everything, in order.
func TestSendToPeerThatDoesNotRead(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	peer, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer peer.Close()
	conn.(*net.TCPConn).SetWriteBuffer(4 << 10)

	const frames = 5000
	queue := newQueuedConn(conn)
	queue.start()
	payload := bytes.Repeat([]byte("question"), 125)
	var longest time.Duration
	for id := range uint64(frames) {
		start := time.Now()
		sendFrame(queue, rpc.Term, id, payload)
		longest = max(longest, time.Since(start))
	}
	if longest > WriteTimeout/4 {
		need.TooSlow(t, "a question to a peer that does not read took %v", longest)
	}

	peer.SetReadDeadline(time.Now().Add(time.Minute))
	reader := bufio.NewReader(peer)
	for id := range uint64(frames) {
		kind, got, read, err := ReadFrame(reader, nil, maxResponseBytes)
		if err != nil || kind != rpc.Term || got != id || !bytes.Equal(read, payload) {
			t.Fatalf("frame %d: kind %d, id %d, %d bytes, %v", id, kind, got, len(read), err)
		}
	}
}
