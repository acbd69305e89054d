package keycopy

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cluster/respconn"
	"holdfast/cluster/socket"
	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/retry"
	"holdfast/internal/keytext"
	"holdfast/internal/starttls"
)

const (
	connectTimeout = 5 * time.Second // limit for a TCP connect or a TLS handshake; the DNS lookup has its own limit
	replyTimeout   = 30 * time.Second
)

// Server says how to reach a source or a target.
type Server struct {
	URLs []flagvalue.URL // tried in order; one node of a Redis Cluster is enough; database numbers are ignored
	TLS  *tls.Config     // used for rediss:// URLs; nil trusts the system's root certificates

	Timeout time.Duration // timeout for each reply; 0 means 30 seconds

	// Dial, if set, opens connections in place of the built-in TCP and TLS dialer.
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

// Connect returns an authenticated connection to the first URL that answers. Its errors never contain the password.
func (s Server) Connect(ctx context.Context) (redis.Conn, error) {
	failure := errors.New("no address to connect to")
	for _, u := range s.URLs {
		conn, err := s.connect(ctx, u)
		if err == nil {
			return conn, nil
		}
		failure = fmt.Errorf("connect to %s: %w", u, err)
	}
	return nil, failure
}

func (s Server) connect(ctx context.Context, u flagvalue.URL) (redis.Conn, error) {
	nc, err := s.dial(ctx, u)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	timeout := cmp.Or(s.Timeout, replyTimeout)
	conn := redis.NewConn(nc, timeout, timeout)
	if err := authenticate(conn, u); err != nil {
		conn.Close()
		return nil, ExplainHangUp(u, err)
	}
	return conn, nil
}

func (s Server) dial(ctx context.Context, u flagvalue.URL) (net.Conn, error) {
	if s.Dial != nil {
		return s.Dial(ctx, u.Address)
	}
	return Dial(ctx, u, s.TLS, s.Timeout)
}

func authenticate(conn redis.Conn, u flagvalue.URL) (err error) {
	switch {
	case u.User != "":
		_, err = conn.Do("AUTH", u.User, u.Password)
	case u.Password != "":
		_, err = conn.Do("AUTH", u.Password)
	default: // without credentials, PING detects a server that expects TLS
		_, err = conn.Do("PING")
		if Code(err) != "" {
			return nil
		}
	}
	if refusal, ok := err.(redis.Error); ok {
		return LoginError(u, string(refusal))
	}
	return err
}

// LoginError converts an error reply to AUTH into an error that does not contain the password. The error is final (see
// retry.Final) unless the reply says that the server is temporarily unavailable.
func LoginError(u flagvalue.URL, reply string) error {
	text := keytext.InError(string(reply))
	if u.Password != "" {
		text = strings.ReplaceAll(text, u.Password, "***")
	}
	if isTemporary(redis.Error(reply)) {
		return redis.Error(text)
	}
	return retry.Final(errors.New(text))
}

// ExplainHangUp adds a hint about the usual causes, a wrong port or missing TLS, if err shows that the server closed a
// plaintext connection at the first command. It returns any other error unchanged.
func ExplainHangUp(u flagvalue.URL, err error) error {
	hungUp := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
	if hungUp && !u.TLS {
		return fmt.Errorf("%w (the address must name a client port; if the port is for TLS, write rediss://, or give --tls with --nodes)", err)
	}
	return err
}

// Dial opens a tool's connection to a server. If the URL asks for TLS, it verifies the server with config, which may be
// nil. Otherwise it encrypts if the server agrees within timeout, for which 0 means 30 seconds: see package starttls.
func Dial(ctx context.Context, u flagvalue.URL, config *tls.Config, timeout time.Duration) (net.Conn, error) {
	nc, err := socket.DialContext(ctx, u.Address, connectTimeout)
	if err != nil {
		return nil, err
	}
	if !u.TLS {
		return offerTLS(ctx, nc, u, cmp.Or(timeout, replyTimeout))
	}
	host, _, _ := net.SplitHostPort(u.Address) // cannot fail: ParseURL built the address from a host and a port
	config = cmp.Or(config, &tls.Config{}).Clone()
	config.ServerName = cmp.Or(config.ServerName, host)
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	secure := tls.Client(nc, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		nc.Close()
		if errors.As(err, new(tls.RecordHeaderError)) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, io.EOF) {
			err = fmt.Errorf("TLS handshake: %w (if the port is not for TLS, write redis://)", err)
		}
		return nil, err
	}
	return secure, nil
}

// offerTLS returns the connection to use in place of nc, a new one to u. It closes nc after an error.
func offerTLS(ctx context.Context, nc net.Conn, u flagvalue.URL, timeout time.Duration) (net.Conn, error) {
	nc.SetDeadline(time.Now().Add(timeout))
	stop := context.AfterFunc(ctx, func() { nc.Close() })
	link, err := starttls.OfferRESP(nc)
	if stillOpen := stop(); !stillOpen {
		return nil, ctx.Err()
	}
	if err == nil {
		nc.SetDeadline(time.Time{})
		return link, nil
	}
	nc.Close()
	if refusal, ok := err.(starttls.Refusal); ok {
		reply := redis.Error(keytext.InError(string(refusal)))
		return nil, cmp.Or(severity(reply), error(reply))
	}
	if err == starttls.ErrForeign {
		return nil, respconn.ErrMalformed
	}
	return nil, ExplainHangUp(u, err)
}
