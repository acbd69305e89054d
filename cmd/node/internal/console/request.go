package console

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/internal/localusers"
)

// request is one call of the API, with the in-process Redis connection that it opens on demand.
type request struct {
	*http.Request
	credentials
	w       http.ResponseWriter
	console *Console
	client  net.Addr
	audit   []slog.Attr // attributes for the action's log line: see audited
	aborted error       // why a response was cut off after it had begun; nil if it was not

	pipe *clientEnd
	conn redis.Conn
}

const (
	replyTimeout  = time.Minute
	maxReplyBytes = 80 << 20 // limit on all Redis replies to one API call; a sample for framework detection takes up to 64 MiB
)

// connect returns the request's in-process Redis connection, and opens it on first use: logged in as the request's
// user, and in the database that the parameter db names.
func (r *request) connect() (redis.Conn, error) {
	if r.conn != nil {
		return r.conn, nil
	}
	pipe, err := r.console.pipes.dial(r.Context(), r.client)
	if err != nil {
		return nil, err
	}
	r.pipe = pipe
	r.conn = redis.NewConn(pipe, replyTimeout, 0)
	if r.credentials != (credentials{}) {
		if _, err := r.conn.Do("AUTH", r.userName(), r.password); err != nil {
			return nil, err
		}
	}
	// Viewing a session must not count as using it. The error is ignored, because the user may lack this permission.
	r.conn.Do("CLIENT", "NO-TOUCH", "ON")
	if db := r.Form.Get("db"); db != "" && db != "0" {
		if _, err := r.conn.Do("SELECT", db); err != nil {
			return nil, err
		}
	}
	return r.conn, nil
}

func (r *request) closeConn() {
	if r.pipe != nil {
		r.pipe.Close()
	}
}

func (r *request) do(command string, args ...any) (any, error) {
	conn, err := r.connect()
	if err != nil {
		return nil, err
	}
	return conn.Do(command, args...)
}

// need returns an error if one of the named request parameters is missing. An empty value counts as present.
func (r *request) need(names ...string) error {
	for _, name := range names {
		if !r.Form.Has(name) {
			return badRequest("the parameter %s is missing", name)
		}
	}
	return nil
}

// pipeListener is a net.Listener that hands the console's in-process connections to the Redis server.
type pipeListener struct {
	accepted chan net.Conn
	closed   chan struct{}
	once     sync.Once
}

func newPipeListener() *pipeListener {
	return &pipeListener{accepted: make(chan net.Conn), closed: make(chan struct{})}
}

func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.accepted:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// dial returns an in-process connection to the Redis server, which sees client as its remote address. The connection is
// closed when ctx is done.
func (l *pipeListener) dial(ctx context.Context, client net.Addr) (*clientEnd, error) {
	ours, theirs := net.Pipe()
	select {
	case l.accepted <- serverEnd{theirs, client, localusers.PeerIn(ctx)}:
		context.AfterFunc(ctx, func() { ours.Close() })
		return &clientEnd{Conn: ours, left: maxReplyBytes}, nil
	case <-l.closed:
		return nil, &apiError{http.StatusServiceUnavailable, "CLUSTERDOWN the node is about to stop"}
	}
}

type serverEnd struct {
	net.Conn
	client net.Addr
	peer   *localusers.Peer
}

func (e serverEnd) RemoteAddr() net.Addr { return e.client }

// Peer returns the other end of the HTTP connection, whose account decides whether a password is needed.
func (e serverEnd) Peer() *localusers.Peer { return e.peer }

// clientEnd is the console's end of an in-process connection. It buffers writes, and sends them in the background at
// the next Read. A net.Pipe has no buffer, so with pipelined commands both ends would otherwise block in a write.
type clientEnd struct {
	net.Conn
	unsent []byte
	left   int // reply bytes that may still be read before Read fails
}

func (e *clientEnd) Write(p []byte) (int, error) {
	e.unsent = append(e.unsent, p...)
	return len(p), nil
}

func (e *clientEnd) Read(p []byte) (int, error) {
	if e.left <= 0 {
		return 0, &apiError{http.StatusBadRequest, "ERR the reply exceeds " + strconv.Itoa(maxReplyBytes>>20) + " MiB: use a Redis client"}
	}
	if len(e.unsent) > 0 {
		go e.Conn.Write(e.unsent) // the goroutine exits when the pipe closes, at the latest; the Read below reports a failure
		e.unsent = nil
	}
	n, err := e.Conn.Read(p)
	e.left -= n
	return n, err
}
