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
	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/retry"
	"holdfast/fsm"
	"holdfast/internal/errcode"
	"holdfast/internal/infotext"
	"holdfast/internal/keytext"
)

// conn is a connection to the source. It returns replies undecoded, in the client's RESP version. While it is idle in
// an agent's pool, it has the database Source.home selected and a WATCH on the gate key.
type conn struct {
	*respconn.Conn
	nc         net.Conn
	address    string
	info       string  // reply to INFO when the connection was opened; "" if INFO is denied
	backend    backend // identifies the source's server process; set by Relay.verifyServer
	protocol   int
	gate       gate      // value of the gate when the current WATCH began
	gateReadAt time.Time // when the gate was last watched and read
	dbs        []uint8   // databases other than Source.home that the source is known to have
}

const dialTimeout = 3 * time.Second

var errConnectionBroke = errors.New("the connection broke")

// process returns the server's run_id, or "" if INFO does not reveal it.
func (c *conn) process() string { return infotext.Field(c.info, "run_id") }

// isHoldfast reports whether the server is Holdfast. Such a server has all keys and accepts writes, whichever mode and
// role it shows to cluster clients.
func (c *conn) isHoldfast() bool { return infotext.Field(c.info, "holdfast_version") != "" }

// checkOutside returns an error if the connected server belongs to the target cluster itself. The argument is the
// target cluster's reply to INFO replication.
func (c *conn) checkOutside(cluster string) error {
	if c.isHoldfast() && infotext.Field(c.info, "master_replid") == infotext.Field(cluster, "master_replid") {
		return refuse("%s is a node or an agent of the cluster itself: name the old Redis", c.address)
	}
	return nil
}

// server identifies the server process by its address and run_id. The result is the same for two connections unless the
// source has restarted or failed over in between.
func (c *conn) server() string { return c.address + " " + c.process() }

func (c *conn) login(ctx context.Context, u flagvalue.URL) error {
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
		// Do not pass on the server's own error, because it may quote the user name.
		return refuse("it refuses the user or password: correct them in the URL")
	}
	return explain(keycopy.LoginError(u, string(bytes.TrimSpace(reply[1:]))))
}

// identify logs in and stores the server's reply to INFO.
func (c *conn) identify(ctx context.Context, u flagvalue.URL) error {
	if err := c.login(ctx, u); err != nil {
		return err
	}
	info, err := c.do(ctx, "INFO")
	switch {
	case err == nil:
		c.info = respconn.Text(info)
	case errcode.InReply(info, "NOAUTH"), errcode.InReply(info, "DENIED"), !keycopy.IsDenied(err):
		// INFO failed because the connection is not logged in or the server is unavailable. If only the permission for
		// INFO is missing, the error is ignored, because the connection works without INFO.
		return err
	}
	return nil
}

// isSentinel reports whether the server is a Sentinel. With Redis this works without a login, because Redis rejects an
// unknown command before it asks for authentication; Valkey 9 asks first.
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

// elementsOf returns the elements of an array reply, or nil for any other reply.
func elementsOf(reply fsm.Reply) []fsm.Reply {
	if len(reply) == 0 || reply[0] != '*' || respconn.IsNull(reply) {
		return nil
	}
	return respconn.Elements(reply)
}

// flush sends the buffered commands. It sets the connection's deadline from ctx, so that the deadline also applies to
// reading their replies.
func (c *conn) flush(ctx context.Context) error {
	deadline, _ := ctx.Deadline()
	c.nc.SetDeadline(deadline)
	return c.Flush()
}

func (c *conn) Close() error { return c.nc.Close() }

// do runs one command. For an error reply it returns both the reply and an error: see errorOf.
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

// errorOf converts an error reply into an error, with advice for the operator if any is known: see explain. It returns
// nil for any other reply.
func errorOf(reply fsm.Reply) error {
	if !reply.IsError() {
		return nil
	}
	return explain(redis.Error(keytext.InError(string(bytes.TrimSpace(reply[1:])))))
}

// watchGate drops the connection's watches, watches the gate key anew, and reads its value into c.gate.
func (c *conn) watchGate(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	_, err := c.pipeline(ctx, nil)
	return err
}

// pipeline sends commands in one pipeline without a transaction, and then watches and reads the gate anew. It may
// return replies together with an error.
func (c *conn) pipeline(ctx context.Context, commands [][][]byte) (replies []fsm.Reply, err error) {
	for _, args := range commands {
		c.Add(args...)
	}
	c.AddWords("UNWATCH")
	c.addWatchGate()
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
	return replies, c.readWatchGate()
}

func (c *conn) addWatchGate() {
	c.AddWords("WATCH", gateKey)
	c.AddWords("GET", gateKey)
}

func (c *conn) readWatchGate() error {
	if _, err := c.result(); err != nil {
		return err
	}
	reply, err := c.result()
	if err != nil {
		return err
	}
	c.gateReadAt = time.Now()
	c.gate, err = parseGate(respconn.Text(reply))
	return err
}

// transact runs commands as one transaction, and watches and reads the gate anew in the same round trip. It returns the
// reply to EXEC, which is null if a watched key has changed, or the error reply of the first command that could not be
// queued. It may return a reply together with an error; after an error, the connection is unusable.
func (c *conn) transact(ctx context.Context, commands [][][]byte) (fsm.Reply, error) {
	c.AddWords("MULTI")
	for _, args := range commands {
		c.Add(args...)
	}
	c.AddWords("EXEC")
	c.addWatchGate()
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
	return outcome, c.readWatchGate()
}

// write runs one of the migration's own commands, such as setting the gate key. It does nothing if the gate has changed
// since this connection read it. If the source refuses the command at maxmemory, write runs it inside the Lua script
// fullScript.
func (c *conn) write(ctx context.Context, args [][]byte) error {
	expected := c.gate
	reply, err := c.transact(ctx, [][][]byte{args})
	if err == nil && errcode.InReply(reply, "OOM") && c.gate == expected {
		reply, err = c.evaluate(ctx, 1, [][][]byte{args})
	}
	return cmp.Or(err, errorOf(reply))
}

// probe tests that the source accepts an agent's kind of transaction, with keys of several hash slots and, if writes is
// set, a write command. It modifies no data.
func (c *conn) probe(ctx context.Context, writes bool) error {
	commands := [][][]byte{respconn.Args("EXISTS", changedSetKey), respconn.Args("EXISTS", takenSetKey)}
	if writes {
		commands = append(commands, respconn.Args("DEL", probeKey))
	}
	reply, err := c.transact(ctx, commands)
	if err == nil && errcode.InReply(reply, "OOM") {
		if !writes { // a read-only probe cannot use the maxmemory workaround, fullScript, which always issues a write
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

// checkWritable tests whether the source accepts writes without executing any, because Redis already refuses a write
// when it is queued. It leaves the transaction open, so the connection must be closed afterwards.
func (c *conn) checkWritable(ctx context.Context) error {
	_, err := c.do(ctx, "MULTI")
	if err == nil {
		_, err = c.do(ctx, "DEL", probeKey)
	}
	if keycopy.Code(err) == "OOM" {
		return nil
	}
	return err
}
