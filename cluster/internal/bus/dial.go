package bus

import (
	"errors"
	"net"
	"time"

	"holdfast/cluster/internal/idletimeout"
	"holdfast/cluster/peertls"
	"holdfast/internal/localusers"
)

// QueryTimeout is how long to wait for the response to an RPC that the caller will repeat anyway, such as a poll.
const QueryTimeout = 500 * time.Millisecond

// Dial opens a connection of the given kind to address, and exchanges hellos. to is the id of the expected node, or ""
// for any. If the other node refuses, and the PeerFilter accepts its authority to do so, the error is a *Refusal.
func (b *Bus) Dial(kind byte, address, to string, timeout time.Duration) (*Conn, Hello, error) {
	var theirs Hello
	check := b.filter.Expect(address, to)
	conn, err := b.connect(address, timeout, func(conn net.Conn) (err error) {
		if err := WriteHello(conn, kind, b.filter.Hello(to)); err != nil {
			return err
		}
		theirs, err = ReadHello(conn)
		if err != nil {
			return err
		}
		if theirs.Refusal != "" {
			conn.Close() // close first, because the PeerFilter may dial the refusing node again to check its refusal
		}
		return check(theirs)
	})
	err = peertls.Explain(err)
	if errors.As(err, new(*peertls.Error)) || errors.Is(err, localusers.ErrOtherAccount) {
		b.LimitedLog.Warn("cluster bus connection refused", "to", address, "error", err)
	}
	return conn, theirs, err
}

// DialProcess opens a connection of the given kind to one specific process of a node, without waiting for that
// process's hello. Any other process at the same address refuses the connection.
func (b *Bus) DialProcess(kind byte, to *Process, timeout time.Duration) (*Conn, error) {
	return b.connect(to.address, timeout, func(conn net.Conn) error {
		h := b.filter.Hello(to.NodeID)
		h.ToBoot = to.Boot
		return WriteHello(conn, kind, h)
	})
}

// Refuse closes the links from the process that has sent the given hello, and dials that process at address to tell it
// the reason. Delivery of the reason is not guaranteed.
func (b *Bus) Refuse(address string, other Hello, why error) {
	b.EndLinks(func(from Hello) bool { return from.Boot == other.Boot })
	h := b.filter.Hello(other.NodeID)
	h.ToBoot, h.Refusal = other.Boot, why.Error()
	conn, err := b.connect(address, b.Scaled(DialTimeout), func(conn net.Conn) error {
		if err := WriteHello(conn, LinkConn, h); err != nil {
			return err
		}
		_, err := ReadHello(conn)
		return err
	})
	if err == nil {
		conn.Close()
	}
}

// DialLink opens a link to a node. to is its id, or "" to accept whichever node answers.
func (b *Bus) DialLink(address, to string, timeout time.Duration) (*Link, error) {
	conn, theirs, err := b.Dial(LinkConn, address, to, timeout)
	if err != nil {
		return nil, err
	}
	return newLink(conn, theirs), nil
}

// connect opens a connection, with TLS if this node has credentials, and calls greet to send the first messages within
// the timeout.
func (b *Bus) connect(address string, timeout time.Duration, greet func(net.Conn) error) (*Conn, error) {
	raw, err := b.Connect(address, timeout)
	if err != nil {
		return nil, err
	}
	idletimeout.SetDeliveryTimeout(raw, b.DeliveryTimeout())
	b.Address.noteLocalAddress(raw) // record the local IP address before sending the hello, which may advertise it
	conn, err := b.secure(raw, false, time.Now().Add(max(timeout, 100*time.Millisecond)))
	if err == nil {
		err = greet(conn)
	}
	if err != nil {
		raw.Close()
		return nil, err
	}
	raw.SetDeadline(time.Time{})
	return conn, nil
}
