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

// Conn is a load client's connection to the store under test, which runs one command at a time. A reply is nil, a
// string, an int64 or a []any of these. After an error that is not an ErrorReply, the command's outcome is unknown, and
// the client reconnects.
type Conn interface {
	Do(args ...string) (reply any, err error)
	Close() error
}

// ErrorReply is an error that the store itself has returned. The command did not run, unless the text begins with
// UNCERTAIN.
type ErrorReply interface {
	error
	ErrorReply()
}

// Dialer opens connections that speak the Redis protocol. The connections never resend a command, because that would
// hide errors and could apply an increment twice.
type Dialer struct {
	User, Password string
	TLS            *tls.Config
	Timeout        time.Duration // timeout for each reply; 0 means none

	From func(ctx context.Context, network, addr string) (net.Conn, error) // custom dialer; nil uses this machine's network
}

// Dial connects to addr, and logs in if the Dialer has credentials.
func (d Dialer) Dial(addr string) (Conn, error) {
	limit := cmp.Or(d.Timeout, HangTimeout)
	ctx, cancel := context.WithTimeout(context.Background(), limit) // redigo's own connect timeout would not apply to From
	defer cancel()
	dialled, err := redis.DialContext(ctx, "tcp", addr, redis.DialContextFunc(d.From),
		redis.DialUseTLS(d.TLS != nil), redis.DialTLSConfig(d.TLS), redis.DialTLSHandshakeTimeout(limit),
		redis.DialReadTimeout(d.Timeout), redis.DialWriteTimeout(d.Timeout))
	if err != nil {
		return nil, err
	}
	c := redisConn{dialled}
	switch {
	case d.User != "": // send AUTH here, because redigo would skip the login of a user without a password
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
	replies, err := c.Conn.Do("") // an empty command makes redigo flush and return all pending replies
	return redis.Values(plain(replies), err)
}

// plain converts a redigo reply to the types that Conn returns.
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

// pipeline runs several commands, in a single write if conn supports pipelining. Error replies are returned among the
// replies, not as the error.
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

// integer parses the reply to a GET as an integer. It returns 0 for a missing key or any other value.
func integer(reply any) int64 {
	s, _ := reply.(string)
	n, _ := strconv.ParseInt(s, 10, 64)
	return n
}
