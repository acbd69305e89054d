package cluster

import (
	"bytes"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
)

// tappedConn reports on which kind of connection the word "tapped" is written.
type tappedConn struct {
	net.Conn
	kind byte
	seen *atomic.Pointer[tappedConn]
}

func (c *tappedConn) Write(b []byte) (int, error) {
	if c.kind == 0 {
		c.kind = b[len(preamble)]
	}
	if bytes.Contains(b, []byte("tapped")) {
		c.seen.Store(c)
	}
	return c.Conn.Write(b)
}

// With two nodes, each write needs the connection between them.
func TestRouteOfEntries(t *testing.T) { synctest.Test(t, testRouteOfEntries) }

func testRouteOfEntries(t *testing.T) {
	var seen atomic.Pointer[tappedConn]
	c := newCluster(t, 2, func(config *Config) {
		dial := config.Dial
		config.Dial = func(address string, timeout time.Duration) (net.Conn, error) {
			conn, err := dial(address, timeout)
			return &tappedConn{Conn: conn, seen: &seen}, err
		}
	})
	goesOn := func(kind byte, length int) {
		t.Helper()
		c.eventually(func() error {
			if c.write(c.leader(), "SET tapped "+strings.Repeat("v", length)); seen.Load().kind != kind {
				return errors.New("the entry went on another kind of connection")
			}
			return nil
		})
	}
	goesOn(rpc.EntriesConn, 1)
	seen.Load().Close()
	goesOn(rpc.EntriesConn, maxAppendBytes/2)
	goesOn(rpc.RaftConn, maxAppendBytes)
	follower := 1 - c.leader()
	c.stop(follower)
	c.start(follower)
	goesOn(rpc.EntriesConn, 1)
	c.same()
}

// After the crash of a leader, a node says how long its log is only when it has read all entries of that process.
func TestEntriesOfCrashedLeader(t *testing.T) { synctest.Test(t, testEntriesOfCrashedLeader) }

func testEntriesOfCrashedLeader(t *testing.T) {
	c := newCluster(t, 2, nil)
	n := c.nodes[0]
	said := c.nodes[1].peerFilter.Hello("")
	c.stop(1)
	const boot = 7
	said.Boot, said.LastIndex = boot, said.LastIndex+10
	conn := c.connect(0)
	bus.WriteHello(conn, rpc.EntriesConn, said)
	if answer, err := bus.ReadHello(conn); err != nil || answer.Refusal != "" {
		t.Fatal(answer.Refusal, err)
	}
	ended := func() error {
		select {
		case <-n.transport.Drained(boot):
			return nil
		default:
			return errors.New("entries may still come")
		}
	}
	if ended() == nil {
		t.Error("the open connection does not count")
	}
	conn.Close()
	c.eventually(ended)
}
