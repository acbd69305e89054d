package keycopy

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cluster/socket"
	"holdfast/cmd/node/internal/typed"
)

const (
	connectTimeout = 5 * time.Second // for a TCP connect or a TLS handshake; the name lookup has its own bound
	replyTimeout   = 30 * time.Second
)

// Server says how to reach a source or a target.
type Server struct {
	URLs []typed.URL // tried in turn; of a Redis Cluster, one node is enough. Their databases are ignored.
	TLS  *tls.Config // for rediss://; nil trusts the system's roots

	// Dial, if set, replaces TCP and TLS.
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

// Connect returns an authenticated connection to the first URL that answers. Its errors never contain the password.
func (s Server) Connect(ctx context.Context) (redis.Conn, error) {
	err := errors.New("no address to connect to")
	for _, u := range s.URLs {
		var conn redis.Conn
		if conn, err = s.connect(ctx, u); err == nil {
			return conn, nil
		}
	}
	return nil, err
}

func (s Server) connect(ctx context.Context, u typed.URL) (conn redis.Conn, err error) {
	var nc net.Conn
	if s.Dial != nil {
		nc, err = s.Dial(ctx, u.Address)
	} else {
		nc, err = Dial(ctx, u, s.TLS)
	}
	if err == nil {
		conn = redis.NewConn(nc, replyTimeout, replyTimeout)
		defer context.AfterFunc(ctx, func() { nc.Close() })()
		if err = authenticate(conn, u); err == nil {
			return conn, nil
		}
		conn.Close()
	}
	return nil, fmt.Errorf("connect to %s: %w", u, err)
}

func authenticate(conn redis.Conn, u typed.URL) (err error) {
	switch {
	case u.User != "":
		_, err = conn.Do("AUTH", u.User, u.Password)
	case u.Password != "":
		_, err = conn.Do("AUTH", u.Password)
	}
	refusal, ok := err.(redis.Error)
	if !ok {
		return err
	}
	text := string(withoutArguments(refusal))
	if u.Password != "" {
		text = strings.ReplaceAll(text, u.Password, "***")
	}
	if strings.HasPrefix(string(refusal), "ERR max number of clients") {
		return errors.New(text)
	}
	return finalError{errors.New(text)}
}

// Dial connects to a server, with TLS if the URL says so. config may be nil.
func Dial(ctx context.Context, u typed.URL, config *tls.Config) (net.Conn, error) {
	nc, err := socket.DialContext(ctx, u.Address, connectTimeout)
	if err != nil || !u.TLS {
		return nc, err
	}
	host, _, _ := net.SplitHostPort(u.Address) // ParseURL has joined them
	config = cmp.Or(config, &tls.Config{}).Clone()
	config.ServerName = cmp.Or(config.ServerName, host)
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	secure := tls.Client(nc, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		nc.Close()
		return nil, err
	}
	return secure, nil
}
