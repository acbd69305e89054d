package web

import (
	"context"
	"crypto/tls"
	"log"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"holdfast/cluster/lograte"
	"holdfast/internal/errcode"
	"holdfast/resp"
)

// NewServer returns a server that clients cannot keep busy, and whose log they cannot flood. It keeps at most maxConns
// connections of users and as many others, so that neither kind locks the other out.
func NewServer(handler http.Handler, logger *slog.Logger, maxConns int) *http.Server {
	conns := &conns{users: connPool{max: maxConns}, others: connPool{max: maxConns}}
	return &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       10 * time.Second,
		WriteTimeout:      2 * time.Minute,
		MaxHeaderBytes:    32 << 10,
		ErrorLog:          log.New(errorLog{lograte.Limit(logger)}, "", 0),
		ConnState:         conns.update,
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, peer{}, &peer{c, conns})
		},
	}
}

// errorLog logs what package net/http has to say.
type errorLog struct{ log *slog.Logger }

func (e errorLog) Write(line []byte) (int, error) {
	e.log.Warn("HTTP", "error", strings.TrimSpace(string(line)))
	return len(line), nil
}

// peer is in the context of each request.
type peer struct {
	net.Conn
	conns *conns
}

func peerOf(r *http.Request) *peer { return r.Context().Value(peer{}).(*peer) }

// conns tracks the open connections.
type conns struct {
	mu            sync.Mutex
	users, others connPool
}

// update is the ConnState hook of the server. It must not block.
func (s *conns) update(c net.Conn, state http.ConnState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch state {
	case http.StateNew:
		s.others.add(c)
	case http.StateClosed, http.StateHijacked:
		s.others.remove(c)
		s.users.remove(c)
	}
}

// authorized counts a connection as that of a user, and as the one that was used last.
func (s *conns) authorized(c net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.others.remove(c)
	s.users.remove(c)
	s.users.add(c)
}

// connPool closes its oldest connection when it has more than max.
type connPool struct {
	max   int
	conns []net.Conn // the oldest first
}

func (p *connPool) add(c net.Conn) {
	p.conns = append(p.conns, c)
	if len(p.conns) <= p.max {
		return
	}
	oldest := p.conns[0]
	p.remove(oldest)
	if secure, ok := oldest.(interface{ NetConn() net.Conn }); ok {
		oldest = secure.NetConn() // closing TLS could wait for the client
	}
	oldest.Close()
}

func (p *connPool) remove(c net.Conn) {
	if i := slices.Index(p.conns, c); i >= 0 {
		p.conns = slices.Delete(p.conns, i, i+1)
	}
}

// restricted serves users that may run a command. They send their name and password with HTTP's
// basic authentication. While there is no password, it serves the clients that protected mode lets
// in. If the node has a certificate, passwords from other machines have to come with TLS.
func restricted(server *resp.Server, secure bool, command string, serve http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if refusePlain(w, r, secure) {
			return
		}
		client := peerOf(r)
		name, pass, _ := r.BasicAuth()
		if err := server.Authorize(r.Context(), client.RemoteAddr(), name, pass, command); err != nil {
			status := http.StatusForbidden
			if errcode.Has(err, "NOAUTH", "WRONGPASS") {
				w.Header().Set("WWW-Authenticate", `Basic realm="holdfast"`)
				status = http.StatusUnauthorized
			}
			http.Error(w, err.Error(), status)
			return
		}
		Authorized(r)
		serve(w, r)
	})
}

// Authorized counts the connection of a request as a user's: see NewServer.
func Authorized(r *http.Request) {
	client := peerOf(r)
	client.conns.authorized(client.Conn)
}

// refusePlain answers a request from another machine that lacks TLS although the node has a certificate.
func refusePlain(w http.ResponseWriter, r *http.Request, secure bool) (refused bool) {
	client := peerOf(r)
	tcp, ok := client.RemoteAddr().(*net.TCPAddr)
	refused = secure && ok && !tcp.IP.IsLoopback() && !client.secure()
	if refused {
		http.Error(w, "use https", http.StatusForbidden)
	}
	return refused
}

// secure reports whether the client uses TLS.
func (c *peer) secure() bool { return c.tlsState().HandshakeComplete }

// tlsState is empty without TLS.
func (c *peer) tlsState() (state tls.ConnectionState) {
	if conn, ok := c.Conn.(interface{ ConnectionState() tls.ConnectionState }); ok {
		state = conn.ConnectionState()
	}
	return state
}
