package migrate

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cluster/respconn"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/retry"
	"holdfast/cmd/node/internal/typed"
	"holdfast/fsm"
	"holdfast/internal/errcode"
	"holdfast/internal/infotext"
)

// conn is a connection to the source. It keeps replies as they come, in the client's version of RESP.
// Between two uses by an agent it is in Source.home, and watches the gate.
type conn struct {
	*respconn.Conn
	nc       net.Conn
	address  string
	info     string // the reply to INFO when it was opened; "" if the user may not ask
	place    place  // see Relay.adopt
	protocol int
	gate     gate      // when the watch began
	armed    time.Time // when that was
	dbs      []uint8   // other than the home, that the source is known to have
}

const dialTimeout = 3 * time.Second

var errConnectionBroke = errors.New("the connection broke")

// process returns the server's run_id, or "" if it does not tell.
func (c *conn) process() string { return infotext.Field(c.info, "run_id") }

// isHoldfast reports whether the server has all keys and takes writes, whatever mode and role it shows to cluster clients.
func (c *conn) isHoldfast() bool { return infotext.Field(c.info, "holdfast_version") != "" }

// checkOutside refuses a server that belongs to the cluster whose reply to INFO replication is given.
func (c *conn) checkOutside(cluster string) error {
	if c.isHoldfast() && infotext.Field(c.info, "master_replid") == infotext.Field(cluster, "master_replid") {
		return refuse("%s is a node or an agent of the cluster itself: name the old Redis", c.address)
	}
	return nil
}

// server is equal for two connections unless a restart or a failover lies between them.
func (c *conn) server() string { return c.address + " " + c.process() }

func (c *conn) login(ctx context.Context, u typed.URL) error {
	if u.Password == "" && u.User == "" {
		return nil
	}
	reply, err := c.do(ctx, respconn.Auth(u.User, u.Password)...)
	if !reply.IsError() {
		return err
	}
	switch {
	case errcode.InReply(reply, "DENIED"):
		return err
	case bytes.Contains(reply, []byte("without any password configured")):
		return refuse("it has no password: remove that from the URL")
	case keycopy.IsDenied(err):
		return refuse("it refuses the user or password: correct them in the URL") // its own words may quote the user
	}
	return explain(keycopy.LoginError(u, string(bytes.TrimSpace(reply[1:]))))
}

// identify logs in, and asks the server what it is.
func (c *conn) identify(ctx context.Context, u typed.URL) error {
	if err := c.login(ctx, u); err != nil {
		return err
	}
	info, err := c.do(ctx, "INFO")
	switch {
	case err == nil:
		c.info = respconn.Text(info)
	case errcode.InReply(info, "NOAUTH"), errcode.InReply(info, "DENIED"), !keycopy.IsDenied(err): // any other denial concerns only INFO
		return err
	}
	return nil
}

// isSentinel needs no login at Redis, which looks a command up before it asks for one. Valkey 9 asks first.
func (c *conn) isSentinel(ctx context.Context) bool {
	reply, _ := c.do(ctx, "GET", gateKey)
	if !errcode.InReply(reply, "ERR unknown command") {
		return false
	}
	reply, _ = c.do(ctx, "SENTINEL", "MASTERS")
	return reply != nil && !errcode.InReply(reply, "ERR unknown command")
}

func (c *conn) greet(ctx context.Context, s Source) error {
	switch err := c.identify(ctx, s.URL); {
	case strings.Contains(c.info, "\nsentinel_masters:"), retry.IsFinal(err) && c.isSentinel(ctx):
		return sentinelError(c.info)
	case err != nil:
		return err
	case infotext.Field(c.info, "cluster_enabled") == "1" && !c.isHoldfast():
		return errSharded
	}
	if c.protocol == 3 {
		if _, err := c.do(ctx, "HELLO", "3"); err != nil {
			return err
		}
	}
	if s.home() != 0 {
		_, err := c.do(ctx, "SELECT", strconv.Itoa(s.home()))
		return err
	}
	return nil
}

// elementsOf returns nil for a reply that is no array.
func elementsOf(reply fsm.Reply) []fsm.Reply {
	if len(reply) == 0 || reply[0] != '*' || respconn.IsNull(reply) {
		return nil
	}
	return respconn.Elements(reply)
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
	if err != nil {
		return nil, explain(err)
	}
	return reply, errorOf(reply)
}

// errorOf returns nil unless a reply is an error: see explain.
func errorOf(reply fsm.Reply) error {
	if !reply.IsError() {
		return nil
	}
	return explain(redis.Error(bytes.TrimSpace(reply[1:])))
}

// arm watches the gate anew, and reads it.
func (c *conn) arm(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	_, err := c.pipeline(ctx, nil)
	return err
}

// pipeline runs commands one by one, and arms the connection behind them. An error can come with replies.
func (c *conn) pipeline(ctx context.Context, commands [][][]byte) (replies []fsm.Reply, err error) {
	for _, args := range commands {
		c.Add(args...)
	}
	c.AddWords("UNWATCH")
	c.addArm()
	if err := c.flush(ctx); err != nil {
		return nil, err
	}
	for range commands {
		reply, err := c.Receive()
		if err != nil {
			return replies, err
		}
		replies = append(replies, reply)
	}
	if _, err := c.result(); err != nil {
		return replies, err
	}
	return replies, c.readArm()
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

// write runs one of the migration's own commands unless the gate has changed, also at a source that is full.
func (c *conn) write(ctx context.Context, args [][]byte) error {
	expected := c.gate
	reply, err := c.transact(ctx, [][][]byte{args})
	if err == nil && errcode.InReply(reply, "OOM") && c.gate == expected {
		reply, err = c.evaluate(ctx, 1, [][][]byte{args})
	}
	return cmp.Or(err, errorOf(reply))
}

// probe runs a transaction as an agent would, with keys of several hash slots, and perhaps a command that writes. It changes nothing.
func (c *conn) probe(ctx context.Context, writes bool) error {
	commands := [][][]byte{respconn.Args("EXISTS", marksKey), respconn.Args("EXISTS", takenKey)}
	if writes {
		commands = append(commands, respconn.Args("DEL", probeKey))
	}
	reply, err := c.transact(ctx, commands)
	if err == nil && errcode.InReply(reply, "OOM") {
		if !writes { // the script would
			return nil
		}
		reply, err = c.evaluate(ctx, 0, commands)
		if err == nil && reply.IsError() {
			return refuse("it has reached maxmemory, where an agent needs EVAL: %w", errorOf(reply))
		}
	}
	for _, one := range append(elementsOf(reply), reply) {
		if errcode.InReply(one, "CROSSSLOT") || errcode.InReply(one, "ERR CROSSSLOT") || errcode.InReply(one, "MOVED") {
			return refuse("it is sharded behind its address, and refuses a transaction with keys of several slots: " +
				"stop the application and use holdfast import redis")
		}
		err = cmp.Or(err, errorOf(one))
	}
	return err
}

// rehearseWrite finds out whether the source takes writes, without running one: Redis refuses a write when it is queued. It leaves the
// transaction open, so the connection is of no further use.
func (c *conn) rehearseWrite(ctx context.Context) error {
	_, err := c.do(ctx, "MULTI")
	if err == nil {
		_, err = c.do(ctx, "DEL", probeKey)
	}
	if keycopy.Code(err) == "OOM" {
		return nil
	}
	return err
}
