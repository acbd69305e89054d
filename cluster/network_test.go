package cluster

import (
	"net"
	"sync"
	"testing"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
)

// network stands between the nodes of a test cluster and the virtual network. It can delay or lose what a node writes to a
// connection that it has dialled. Answers are neither delayed nor lost.
type network struct {
	mu     sync.Mutex
	wires  map[*cable]struct{}
	delay  func(from, to string, kind byte) time.Duration // to is a bus address; negative: lost
	greets bool                                           // hellos are exempt from delay
	ended  <-chan struct{}                                // ends the goroutines of cables
}

// newNetwork is called before newCluster, so that it ends after the nodes.
func newNetwork(t *testing.T) *network {
	ended := make(chan struct{})
	t.Cleanup(func() { close(ended) })
	return &network{wires: map[*cable]struct{}{}, ended: ended}
}

// alter makes a node use the network.
func (n *network) alter(config *Config) {
	id, dial := config.ID, config.Dial
	config.Dial = func(address string, timeout time.Duration) (net.Conn, error) {
		conn, err := dial(address, timeout)
		if err != nil {
			return nil, err
		}
		w := &cable{Conn: conn, network: n, from: id, to: address, parcels: make(chan parcel, 4096)}
		n.mu.Lock()
		n.wires[w] = struct{}{}
		n.mu.Unlock()
		go w.run()
		return w, nil
	}
}

// slow sets the delay of everything that is written from now on.
func (n *network) slow(delay func(from, to string, kind byte) time.Duration) {
	n.mu.Lock()
	n.delay = delay
	n.mu.Unlock()
}

// cut ends all connections of a node, as the kernel does when a process has died. What was sent
// before still arrives.
func (n *network) cut(id, address string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for w := range n.wires {
		if w.from == id || w.to == address {
			go w.Close()
			delete(n.wires, w)
		}
	}
}

// giveUp ends the connections on which a node waits for answers to lost requests. Raft would wait
// for ten seconds.
func (n *network) giveUp(id string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for w := range n.wires {
		if w.from == id && w.kind == rpc.RaftConn {
			go w.Close()
			delete(n.wires, w)
		}
	}
}

type cable struct {
	net.Conn
	network  *network
	from, to string
	kind     byte // bus.LinkConn or rpc.RaftConn, once the preamble is written
	parcels  chan parcel
}

// parcel is one piece of data. Without data it is the end of the connection.
type parcel struct {
	data []byte
	at   time.Time
}

func (w *cable) Write(b []byte) (int, error) {
	if w.kind == 0 {
		w.network.mu.Lock()
		if w.kind = b[len(preamble)]; w.kind == rpc.EntriesConn {
			w.kind = rpc.RaftConn // it has requests of raft, too
		}
		greets := w.network.greets
		w.network.mu.Unlock()
		if greets {
			w.parcels <- parcel{data: append([]byte(nil), b...)}
			return len(b), nil
		}
	}
	if late := w.late(); late >= 0 {
		w.parcels <- parcel{append([]byte(nil), b...), time.Now().Add(late)}
	}
	return len(b), nil
}

func (w *cable) Close() error {
	w.parcels <- parcel{at: time.Now().Add(max(w.late(), 0))}
	return nil
}

func (w *cable) late() time.Duration {
	w.network.mu.Lock()
	defer w.network.mu.Unlock()
	if w.network.delay == nil {
		return 0
	}
	return w.network.delay(w.from, w.to, w.kind)
}

func (w *cable) run() {
	for closed := false; ; { // after the end, another Write or Close must not block
		select {
		case p := <-w.parcels:
			if closed {
				continue
			}
			time.Sleep(time.Until(p.at))
			if closed = p.data == nil; closed {
				w.Conn.Close()
			} else {
				w.Conn.Write(p.data)
			}
		case <-w.network.ended:
			return
		}
	}
}

// Facts of the protocol between nodes, which releases have to agree on.
const (
	preamble       = "HOLDFAST\x01"
	maxAppendBytes = 2 << 20 // of a request on the connection for entries
	maxNumber      = 1 << 62 // of a term or an index
)

// tapFrames calls pass for each frame of a kind that a node without credentials sends on a kind of connection. The frame is lost
// unless pass returns true.
func tapFrames(config *Config, connKind, frameKind byte, pass func() bool) {
	dial := config.Dial
	config.Dial = func(address string, timeout time.Duration) (net.Conn, error) {
		conn, err := dial(address, timeout)
		return &frameTap{Conn: conn, connKind: connKind, frameKind: frameKind, pass: pass}, err
	}
}

type frameTap struct {
	net.Conn
	connKind, frameKind byte
	pass                func() bool
	kind                byte // of this connection, once the preamble is written
}

func (c *frameTap) Write(b []byte) (int, error) {
	if c.kind == 0 {
		c.kind = b[len(preamble)]
	} else if c.kind == c.connKind && len(b) >= bus.FrameHeader && b[4] == c.frameKind && !c.pass() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}
