package resp

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm"
)

const (
	// anytimeFlags are the flags of a command that is answered in every state of the node.
	anytimeFlags = fsm.Loading | fsm.Stale | fsm.Fast
	noAuthFlags  = anytimeFlags | fsm.NoScript | fsm.NoAuth | fsm.AllowBusy // flags of a command that is also answered before AUTH
)

var connectionCommands = []localCommand{
	{Command: fsm.Command{Name: "AUTH", Arity: -2, Flags: noAuthFlags, Group: "connection", Since: "1.0.0",
		Summary: "Logs in with a password, as the named user or else as default.", Syntax: "[username] password",
		Cost: "O(N) for N passwords"}, run: authCommand, retry: atAgent},
	{Command: fsm.Command{Name: "ECHO", Arity: 2, Flags: anytimeFlags, Group: "connection", Since: "1.0.0",
		Summary: "Replies with its argument.", Syntax: "message", Cost: "O(1)"}, run: echoCommand, retry: atAgent, early: true},
	{Command: fsm.Command{Name: "HELLO", Arity: -1, Flags: noAuthFlags, Group: "connection", Since: "6.0.0",
		Summary: "Negotiates the protocol version and describes the server.",
		Syntax:  "[protover [AUTH username password] [SETNAME clientname]]", Cost: "O(1)"}, run: helloCommand, retry: atAgent},
	{Command: fsm.Command{Name: "PING", Arity: -1, Flags: fsm.Fast, Group: "connection", Since: "1.0.0",
		Summary: "Returns PONG, or the given message.", Syntax: "[message]", Cost: "O(1)"}, run: pingCommand, retry: atAgent, early: true},
	{Command: fsm.Command{Name: "QUIT", Arity: -1, Flags: noAuthFlags, Group: "connection", Since: "1.0.0",
		Summary: "Replies OK and then disconnects.", Cost: "O(1)"}, run: quitCommand, retry: atAgent},
	{Command: fsm.Command{Name: "READONLY", Arity: -1, Flags: anytimeFlags, Group: "cluster", Since: "3.0.0",
		Summary: "Allows this connection stale reads from the node's local copy; with the cluster mode emulated, only with STALE.",
		Syntax:  "[STALE]", Cost: "O(1)"}, run: readOnlyCommand, retry: atAgent},
	{Command: fsm.Command{Name: "READWRITE", Arity: 1, Flags: anytimeFlags, Group: "cluster", Since: "3.0.0",
		Summary: "Makes reads of this connection linearizable again.", Cost: "O(1)"}, run: readWriteCommand, retry: atAgent},
	{Command: fsm.Command{Name: "RESET", Arity: 1, Flags: noAuthFlags, Group: "connection", Since: "6.2.0",
		Summary: "Resets the connection to its initial state.", Cost: "O(1)"}, run: resetCommand, retry: atAgent},
	{Command: fsm.Command{Name: "SELECT", Arity: 2, Flags: anytimeFlags, Group: "connection", Since: "1.0.0",
		Summary: "Chooses, by number, the database that later commands use.", Syntax: "index", Cost: "O(1)"}, run: selectCommand, retry: atAgent, early: true},
}

var (
	errWrongPass  = fsm.NewError("WRONGPASS", "invalid username-password pair or user is disabled.")
	errNoPassword = fsm.NewError("ERR", "AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?")
	errNoProto    = fsm.NewError("NOPROTO", "unsupported protocol version")
	errHelloAuth  = fsm.NewError("NOAUTH", "HELLO must be called with the client already authenticated, otherwise the HELLO AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time")
	errClientName = fsm.NewError("ERR", "Client names cannot contain spaces, newlines or special characters.")
)

var pong = fsm.Status("PONG")

func pingCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	if c.out.version == 2 && c.subs.isSubscribed() && len(args) <= 2 {
		var b fsm.Builder
		b.Array(2)
		b.BulkString("pong")
		b.Bulk(slices.Concat(args[1:]...))
		return b.Reply(), nil
	}
	switch len(args) {
	case 1:
		return pong, nil
	case 2:
		return fsm.Bulk(args[1]), nil
	}
	return nil, fsm.ErrArity("ping")
}

func echoCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	return fsm.Bulk(args[1]), nil
}

func quitCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	c.closeAfterReply()
	return fsm.OK, nil
}

// readOnlyCommand handles READONLY, which allows stale reads from this node's copy. While Redis Cluster is emulated,
// only READONLY STALE has that effect, because Cluster clients send plain READONLY whether or not they want to read
// from replicas. Being connected to a replica does not show that wish either, since a former primary never redirects
// its clients.
func readOnlyCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	explicit := len(args) == 2 && strings.EqualFold(string(args[1]), "STALE")
	if len(args) > 1 && !explicit {
		return nil, fsm.ErrArity("readonly")
	}
	c.readOnly = c.readOnly || explicit || !c.emulates()
	return fsm.OK, nil
}

func readWriteCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	c.readOnly = false
	return fsm.OK, nil
}

func resetCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	c.endTransaction()
	c.watch.end(c.login.store)
	c.locks.release()
	c.subs.endAll()
	c.out.setVersion(2)
	c.db = 0
	c.readOnly = false
	c.out.mode = replyOn
	c.replconf = replconf{}
	if err := c.restart(); err != nil {
		return nil, err
	}
	c.profile.reset()
	return fsm.Status("RESET"), nil
}

func authCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	switch len(args) {
	case 2:
		return fsm.OK, c.authenticate("default", string(args[1]), true)
	case 3:
		return fsm.OK, c.authenticate(string(args[1]), string(args[2]), false)
	}
	return nil, fsm.ErrSyntax
}

// authenticate logs the connection in: see loginRole. It closes a connection under MONITOR or CLIENT TRACKING if the new
// user may not run that command, because revoking the earlier user's password would not end it.
func (c *conn) authenticate(name, password string, needsPassword bool) error {
	err := c.server.role.authenticate(c, name, password, needsPassword)
	c.auditLogin(name, err)
	if err != nil {
		return err
	}
	if c.subs.monitoring && c.isDenied("MONITOR") || c.subs.trackingOptions() != nil && c.isDenied("CLIENT TRACKING ON") {
		c.closeAfterReply()
	}
	return nil
}

// isDenied reports whether the connection's user may not run a valid command line.
func (c *conn) isDenied(line string) bool {
	args := bytes.Fields([]byte(line))
	r, _ := c.server.table.lookup(args)
	return c.login.denial(r, c.callOf(args)) != nil
}

// helloCommand handles HELLO. It validates all options before it changes anything, with one exception, as in Redis: a
// correct password authenticates the client even if a later option is wrong.
func helloCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	version := c.out.version
	if len(args) > 1 {
		n, ok := fsm.ParseInt(args[1])
		if !ok {
			return nil, fsm.NewError("ERR", "Protocol version is not an integer or out of range")
		}
		if n < 2 || n > 3 {
			return nil, errNoProto
		}
		version = int(n)
	}
	var name []byte
	for i := 2; i < len(args); i++ {
		more := len(args) - 1 - i
		switch option := strings.ToUpper(string(args[i])); {
		case option == "AUTH" && more >= 2:
			if err := c.authenticate(string(args[i+1]), string(args[i+2]), false); err != nil {
				return nil, err
			}
			i += 2
		case option == "SETNAME" && more >= 1:
			name = args[i+1]
			if err := checkClientName(name, errClientName); err != nil {
				return nil, err
			}
			i++
		default:
			return nil, fsm.NewError("ERR", fmt.Sprintf("Syntax error in HELLO option '%.128s'", args[i]))
		}
	}
	if !c.login.authenticated {
		return nil, c.login.orDenied(errHelloAuth)
	}
	if name != nil {
		c.setName(name)
	}
	c.out.setVersion(version)
	return c.server.hello(c), nil
}

// hello returns the reply of HELLO. Unless Redis Cluster is emulated, the role in it is master even at a node without a
// leader, which may be able to serve the connection soon.
func (s *Server) hello(c *conn) fsm.Reply {
	role := "master"
	if c.seesRoles() {
		sh := c.server.role.shard(c.socket)
		role = newerRole(sh.role(sh.self))
	}
	var m mapBuilder
	m.key("server").BulkString("redis")
	m.key("version").BulkString(redisVersion)
	m.key("proto").Int(int64(c.out.version))
	m.key("id").Int(c.id)
	m.key("mode").BulkString(c.mode())
	if c.port == clientPort {
		m.key("role").BulkString(role)
	}
	m.key("modules").Array(0)
	return m.reply()
}

// redisVersion is the version of Redis that this server reports. Some clients look at it before they send newer
// commands, such as CLIENT SETINFO or HEXPIRE.
const redisVersion = fsm.RedisVersion
