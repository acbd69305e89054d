package cluster

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"net"
	"os"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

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
		sendFrame(queue, rpcTerm, id, payload)
		longest = max(longest, time.Since(start))
	}
	if longest > writeTimeout/4 {
		need.TooSlow(t, "a question to a peer that does not read took %v", longest)
	}

	peer.SetReadDeadline(time.Now().Add(time.Minute))
	reader := bufio.NewReader(peer)
	for id := range uint64(frames) {
		kind, got, read, err := readFrame(reader, nil, maxRPCBytes)
		if err != nil || kind != rpcTerm || got != id || !bytes.Equal(read, payload) {
			t.Fatalf("frame %d: kind %d, id %d, %d bytes, %v", id, kind, got, len(read), err)
		}
	}
}

// A frame that is longer than its kind may be ends the link before it is read. A long one that is
// allowed takes memory only as its bytes arrive.
func TestAnnouncedFrame(t *testing.T) { synctest.Test(t, testAnnouncedFrame) }

func testAnnouncedFrame(t *testing.T) {
	c := newCluster(t, 1, nil)
	announce := func(kind byte, size uint32) *busConn {
		t.Helper()
		conn, _, err := c.nodes[0].dial(linkConn, c.bus[0], "", time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		conn.Write(append(binary.BigEndian.AppendUint32(nil, size), kind, 0, 0, 0, 0, 0, 0, 0, 1, 'x'))
		return conn
	}
	for kind := range byte(responseError + 10) {
		size := maxRPCBytes(kind)
		if size == maxFrameBytes != (kind == rpcPropose || kind == rpcRead || kind == rpcReadOrIndex || kind == rpcBroadcast || kind == rpcBroadcasts || kind == rpcNumberedBroadcasts) {
			t.Errorf("a question of kind %d may have %d bytes", kind, size)
		}
		conn := announce(kind, size+1)
		conn.SetReadDeadline(time.Now().Add(10 * time.Second))
		if n, err := conn.Read(make([]byte, 1)); n > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("kind %d: the link goes on after a frame that is too long: %v", kind, err)
		}
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range 10 {
		announce(rpcPropose, maxFrameBytes)
	}
	time.Sleep(100 * time.Millisecond)
	runtime.ReadMemStats(&after)
	if grown := (after.TotalAlloc - before.TotalAlloc) >> 20; grown > 100 {
		t.Errorf("ten frames of which a byte has come took %d MB", grown)
	}
}
