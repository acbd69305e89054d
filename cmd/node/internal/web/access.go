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
	"holdfast/internal/localusers"
	"holdfast/resp"
)

// NewServer returns an HTTP server with timeouts and a rate-limited error log, so that clients can neither tie it up
// nor flood its log. It keeps at most maxConns connections of authenticated users and as many other connections, so
// that neither kind locks the other out.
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
			return context.WithValue(localusers.WithPeer(ctx, c), peer{}, &peer{c, conns})
		},
	}
}

// errorLog is an io.Writer that passes the error messages of net/http to a slog.Logger.
type errorLog struct{ log *slog.Logger }

func (e errorLog) Write(line []byte) (int, error) {
	e.log.Warn("HTTP", "error", strings.TrimSpace(string(line)))
	return len(line), nil
}

// peer is the client connection of an HTTP request, stored in the request's context.
type peer struct {
	net.Conn
	conns *conns
}

func peerOf(r *http.Request) *peer { return r.Context().Value(peer{}).(*peer) }

// conns tracks an HTTP server's open connections, in separate pools for authenticated users and for other clients.
type conns struct {
	mu            sync.Mutex
	users, others connPool
}

// update adds new connections to the pool of unauthenticated clients, and forgets closed ones. It is the http.Server's
// ConnState hook, and must not block.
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

// authorized moves c to the pool of authenticated users, as its most recently used connection.
func (s *conns) authorized(c net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.others.remove(c)
	s.users.remove(c)
	s.users.add(c)
}

// connPool is a bounded set of connections. Adding one beyond max closes the oldest.
type connPool struct {
	max   int
	conns []net.Conn // the open connections, least recently added first
}

func (p *connPool) add(c net.Conn) {
	p.conns = append(p.conns, c)
	if len(p.conns) <= p.max {
		return
	}
	oldest := p.conns[0]
	p.remove(oldest)
	if secure, ok := oldest.(interface{ NetConn() net.Conn }); ok {
		oldest = secure.NetConn() // close the raw connection, because a TLS close could block on the client
	}
	oldest.Close()
}

func (p *connPool) remove(c net.Conn) {
	if i := slices.Index(p.conns, c); i >= 0 {
		p.conns = slices.Delete(p.conns, i, i+1)
	}
}

// restricted wraps serve so that only ACL users who may run the Redis command reach it. They log in with HTTP basic
// authentication. While no password is set, it serves the clients that protected mode admits. secure says that the node
// has a certificate; requests from other machines must then use TLS.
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
			if errcode.Has(err, "LOADING") {
				status = http.StatusServiceUnavailable
			}
			http.Error(w, err.Error(), status)
			return
		}
		Authorized(r)
		serve(w, r)
	})
}

// Authorized counts a request's connection as an authenticated user's, so that anonymous connections cannot evict it.
// See NewServer.
func Authorized(r *http.Request) {
	client := peerOf(r)
	client.conns.authorized(client.Conn)
}

// refusePlain responds with 403 and returns true if a request from another machine lacks TLS although the node has a
// certificate. secure says whether it has one.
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

// tlsState returns the connection's TLS state, or the zero value for plaintext.
func (c *peer) tlsState() (state tls.ConnectionState) {
	if conn, ok := c.Conn.(interface{ ConnectionState() tls.ConnectionState }); ok {
		state = conn.ConnectionState()
	}
	return state
}
