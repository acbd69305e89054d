package localusers

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
)

// account is the owner of a socket.
type account struct {
	uid  uint32
	gids []uint32 // the groups of the connecting process, which the kernel reveals only for a Unix socket
}

// The reasons why the kernel names no owner for the other end of a connection.
var (
	errClosed      = errors.New("it was closed before its owner could be looked up")
	errNotAccepted = errors.New("its listener has not accepted it")
	errElsewhere   = errors.New("its other end is not on this host, or is behind address translation")
	errUnmapped    = errors.New("its owner is outside this user namespace")
	errNoSocket    = errors.New("it has no socket")
)

// Peer is the other end of a connection. It remembers its owner, so that the kernel is asked at most once. It is safe
// for concurrent use.
type Peer struct {
	conn net.Conn

	once  sync.Once
	owner account
	err   error
}

// PeerOf returns the other end of an accepted connection. A connection within the process that stands for another one
// names that one's Peer with a method Peer.
func PeerOf(conn net.Conn) *Peer {
	if relayed, ok := conn.(interface{ Peer() *Peer }); ok {
		return relayed.Peer()
	}
	return &Peer{conn: conn}
}

type peerKey struct{}

// WithPeer returns a context that carries the other end of an accepted connection.
func WithPeer(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, peerKey{}, PeerOf(conn))
}

// PeerIn returns the Peer that a context carries. If there is none, it returns a Peer without an owner.
func PeerIn(ctx context.Context) *Peer {
	if peer, ok := ctx.Value(peerKey{}).(*Peer); ok {
		return peer
	}
	return new(Peer)
}

// kernel tells who owns the other end of a connection. It never blocks.
type kernel interface {
	owner(conn net.Conn) (account, error)
}

func (p *Peer) lookUp(k kernel) (account, error) {
	p.once.Do(func() { p.owner, p.err = k.owner(p.conn) })
	return p.owner, p.err
}

// socketOf returns the socket below a connection's layers, such as TLS.
func socketOf(conn net.Conn) (syscall.RawConn, error) {
	switch conn := conn.(type) {
	case syscall.Conn:
		return conn.SyscallConn()
	case interface{ NetConn() net.Conn }:
		return socketOf(conn.NetConn())
	}
	return nil, errNoSocket
}
