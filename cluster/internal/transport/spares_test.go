package transport

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/parttest"
	"holdfast/cluster/internal/rpc"
)

// An idle connection that the other side has closed is not given to raft.
func TestSpareConnection(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	var s spares
	accepted := make(chan net.Conn, 2)
	for _, address := range []string{"open", "closed"} {
		conn, err := net.Dial("tcp", listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		other, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		accepted <- other
		s.put(address, conn)
	}
	open := <-accepted
	defer open.Close()
	(<-accepted).Close()
	<-s.conns["closed"].gone
	if conn := s.take("closed"); conn != nil {
		t.Error("a connection that has ended is handed out")
	}
	conn := s.take("open")
	if conn == nil {
		t.Fatal("there is no connection")
	}
	go open.Write([]byte("x"))
	if _, err := io.ReadFull(conn, make([]byte, 1)); errors.Is(err, io.EOF) || err != nil {
		t.Error(err)
	}
	s.close()
}

// The links of new nodes are there before their raft runs. They get spare connections all the same, and new ones for those
// that end.
func TestSparesAreKept(t *testing.T) {
	parttest.Run(t, 2, func(t *testing.T, rig *parttest.Rig) {
		transport := newTransport(t, rig)
		raftStarts := time.Now().Add(time.Second)
		rig.Others["n2"].Bus.RegisterConn(rpc.RaftConn, func(conn *bus.Conn, _ bus.Hello, _ error) error {
			if time.Now().After(raftStarts) {
				io.Copy(io.Discard, conn)
			}
			return conn.Close()
		})
		rig.Start("n2")
		for range 2 {
			time.Sleep(2 * time.Second)
			conn := transport.streams.spares.take("n2")
			if conn == nil {
				t.Fatal("there is no spare connection")
			}
			conn.Close()
		}
	})
}
