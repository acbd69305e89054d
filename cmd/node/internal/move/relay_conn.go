package move

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"holdfast/cluster/respconn"
	"holdfast/cmd/node/internal/typed"
	"holdfast/fsm"
)

// conn is a connection of an agent to the source. It keeps replies as they come, in the client's version of RESP.
// Between two uses it is in database 0 and watches the gate.
type conn struct {
	*respconn.Conn
	nc       net.Conn
	protocol int
	gate     gate      // when the watch began
	armed    time.Time // when that was
	dbs      []uint8   // other than 0, that the source is known to have
}

const dialTimeout = 3 * time.Second

func dial(ctx context.Context, source typed.URL, secure *tls.Config, protocol int) (*conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	connect := new(net.Dialer).DialContext
	if source.TLS {
		connect = (&tls.Dialer{Config: secure}).DialContext
	}
	nc, err := connect(ctx, "tcp", source.Address)
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: respconn.New(nc), nc: nc, protocol: protocol}
	if err := c.login(ctx, source); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (c *conn) login(ctx context.Context, source typed.URL) error {
	if source.Password != "" || source.User != "" {
		if _, err := c.do(ctx, respconn.Auth(source.User, source.Password)...); errors.As(err, new(refusal)) {
			return refuse("it refuses the user or password") // its own words may quote them
		} else if err != nil {
			return err
		}
	}
	if c.protocol == 3 {
		if _, err := c.do(ctx, "HELLO", "3"); err != nil {
			return err
		}
	}
	info, err := c.do(ctx, "INFO", "cluster")
	if bytes.Contains(info, []byte("cluster_enabled:1")) {
		return errSharded
	} else if errors.As(err, new(refusal)) { // not every user may ask
		return nil
	}
	return err
}

// flush sends the added commands. The deadline of ctx also holds for their replies.
func (c *conn) flush(ctx context.Context) error {
	deadline, _ := ctx.Deadline()
	c.nc.SetDeadline(deadline)
	return c.Flush()
}

func (c *conn) Close() error { return c.nc.Close() }

// do runs one command. An error reply is a refusal.
func (c *conn) do(ctx context.Context, words ...string) (fsm.Reply, error) {
	c.AddWords(words...)
	if err := c.flush(ctx); err != nil {
		return nil, err
	}
	return c.result()
}

func (c *conn) result() (fsm.Reply, error) {
	reply, err := c.Receive()
	if err == nil && reply.IsError() {
		return reply, refuse("%s", bytes.TrimSpace(reply[1:]))
	}
	return reply, err
}

// arm watches the gate anew, and reads it.
func (c *conn) arm(ctx context.Context) error {
	c.AddWords("UNWATCH")
	c.addArm()
	if err := c.flush(ctx); err != nil {
		return err
	}
	if _, err := c.result(); err != nil {
		return err
	}
	return c.readArm()
}

func (c *conn) addArm() {
	c.AddWords("WATCH", gateKey)
	c.AddWords("GET", gateKey)
}

func (c *conn) readArm() error {
	if _, err := c.result(); err != nil {
		return err
	}
	reply, err := c.result()
	if err != nil {
		return err
	}
	c.armed = time.Now()
	c.gate, err = parseGate(respconn.Text(reply))
	return err
}

// transact runs commands as one transaction, and arms the connection again in the same round trip. It returns the reply to EXEC,
// which is null if a watched key has changed, or else the error of a command that could not be queued. After an error, which can
// come with a reply, the connection is of no use.
func (c *conn) transact(ctx context.Context, commands [][][]byte) (fsm.Reply, error) {
	c.AddWords("MULTI")
	for _, args := range commands {
		c.Add(args...)
	}
	c.AddWords("EXEC")
	c.addArm()
	if err := c.flush(ctx); err != nil {
		return nil, err
	}
	if _, err := c.result(); err != nil {
		return nil, err
	}
	var outcome fsm.Reply
	for range len(commands) + 1 {
		reply, err := c.Receive()
		if err != nil {
			return nil, err
		}
		if !outcome.IsError() {
			outcome = reply
		}
	}
	return outcome, c.readArm()
}
