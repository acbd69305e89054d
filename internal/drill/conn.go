package drill

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strconv"
	"time"

	"github.com/gomodule/redigo/redis"
)

// Conn connects a client to a store, for one command at a time. A reply is nil, a string, an int64 or a []any of these. After an
// error that is no ErrorReply the outcome is unknown, and the client connects again.
type Conn interface {
	Do(args ...string) (reply any, err error)
	Close() error
}

// ErrorReply is an answer of the store: the command did not run, unless the text begins with UNCERTAIN.
type ErrorReply interface {
	error
	ErrorReply()
}

// Dialer opens connections of the Redis protocol. They never send a command again, which would hide errors and double increments.
type Dialer struct {
	User, Password string
	TLS            *tls.Config
	Timeout        time.Duration // for a reply; 0: none

	From func(ctx context.Context, network, addr string) (net.Conn, error) // nil: this machine's network
}

// Dial connects and logs in.
func (d Dialer) Dial(addr string) (Conn, error) {
	limit := cmp.Or(d.Timeout, Patience)
	dialled, err := redis.Dial("tcp", addr,
		redis.DialContextFunc(d.From), redis.DialConnectTimeout(limit),
		redis.DialUseTLS(d.TLS != nil), redis.DialTLSConfig(d.TLS), redis.DialTLSHandshakeTimeout(limit),
		redis.DialReadTimeout(d.Timeout), redis.DialWriteTimeout(d.Timeout))
	if err != nil {
		return nil, err
	}
	c := redisConn{dialled}
	switch {
	case d.User != "": // redigo would skip the login of a user without a password
		_, err = c.Do("AUTH", d.User, d.Password)
	case d.Password != "":
		_, err = c.Do("AUTH", d.Password)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

type redisConn struct{ redis.Conn }

type refusal struct{ error }

func (refusal) ErrorReply() {}

func (c redisConn) queue(args []string) error {
	return c.Conn.Send(args[0], redis.Args{}.AddFlat(args[1:])...)
}

func (c redisConn) Send(args ...string) error { return cmp.Or(c.queue(args), c.Flush()) }

func (c redisConn) Receive() (any, error) {
	reply, err := c.Conn.Receive()
	if errors.As(err, new(redis.Error)) {
		return nil, refusal{err}
	}
	return plain(reply), err
}

func (c redisConn) Do(args ...string) (any, error) {
	if err := c.Send(args...); err != nil {
		return nil, err
	}
	return c.Receive()
}

func (c redisConn) Pipeline(commands ...[]string) ([]any, error) {
	for _, args := range commands {
		if err := c.queue(args); err != nil {
			return nil, err
		}
	}
	replies, err := c.Conn.Do("") // flushes, and receives all
	return redis.Values(plain(replies), err)
}

// plain turns a reply of redigo into one of Conn.
func plain(reply any) any {
	switch reply := reply.(type) {
	case []byte:
		return string(reply)
	case redis.Error:
		return refusal{reply}
	case []any:
		for i := range reply {
			reply[i] = plain(reply[i])
		}
	}
	return reply
}

// pipeline runs several commands, in one write if the connection can do that. Error replies are among the replies.
func pipeline(conn Conn, commands ...[]string) ([]any, error) {
	if c, ok := conn.(interface {
		Pipeline(commands ...[]string) ([]any, error)
	}); ok {
		return c.Pipeline(commands...)
	}
	var replies []any
	for _, args := range commands {
		reply, err := conn.Do(args...)
		if e, ok := err.(ErrorReply); ok {
			reply = e
		} else if err != nil {
			return nil, err
		}
		replies = append(replies, reply)
	}
	return replies, nil
}

func firstError(replies []any) error {
	for _, reply := range replies {
		if err, ok := reply.(error); ok {
			return err
		}
	}
	return nil
}

// integer returns the number in the reply to a GET, or 0.
func integer(reply any) int64 {
	s, _ := reply.(string)
	n, _ := strconv.ParseInt(s, 10, 64)
	return n
}
