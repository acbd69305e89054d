package resp

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/fsm"
)

const clientFlags = fsm.NoScript | fsm.Loading | fsm.Stale

var clientCommands = []localCommand{{
	Command: fsm.Command{Name: "CLIENT", Arity: -2, Group: "connection", Since: "2.4.0",
		Summary: "Manages client connections.", Cost: "See each subcommand"},
	subs: []localCommand{
		{Command: fsm.Command{Name: "CACHING", Arity: 3, Flags: clientFlags, Group: "connection", Since: "6.0.0",
			Summary: "Sets whether the keys of the next command are tracked.", Syntax: "<YES | NO>", Cost: "O(1)"}, run: clientCaching, retry: atAgent},
		{Command: fsm.Command{Name: "GETNAME", Arity: 2, Flags: clientFlags, Group: "connection", Since: "2.6.9",
			Summary: "Returns what CLIENT SETNAME has set, or nil.", Cost: "O(1)"}, run: clientGetName, retry: atAgent, early: true},
		{Command: fsm.Command{Name: "GETREDIR", Arity: 2, Flags: clientFlags, Group: "connection", Since: "6.0.0",
			Summary: "Returns the id of the client that receives this connection's invalidations.", Cost: "O(1)"}, run: clientGetRedir, retry: atAgent},
		{Command: fsm.Command{Name: "ID", Arity: 2, Flags: clientFlags, Group: "connection", Since: "5.0.0",
			Summary: "Returns the id of the connection, unique on this node.", Cost: "O(1)"}, run: clientID, retry: atAgent, early: true},
		{Command: fsm.Command{Name: "INFO", Arity: 2, Flags: clientFlags, Group: "connection", Since: "6.2.0",
			Summary: "Describes the connection.", Cost: "O(1)"}, run: clientInfoCommand, retry: atAgent},
		{Command: fsm.Command{Name: "KILL", Arity: -3, Flags: clientFlags | fsm.Admin, Group: "connection", Since: "2.4.0",
			Summary: "Disconnects the clients that match an address or all filters.",
			Syntax:  "<ip:port | <[ID client-id] | [TYPE <NORMAL | MASTER | SLAVE | REPLICA | PUBSUB>] | [USER username] | [ADDR ip:port] | [LADDR ip:port] | [SKIPME <YES | NO>] | [MAXAGE maxage]> [...]>",
			Cost:    "O(N) for N client connections"}, run: clientKill, retry: atAgent},
		{Command: fsm.Command{Name: "LIST", Arity: -2, Flags: clientFlags | fsm.Admin, Group: "connection", Since: "2.4.0",
			Summary: "Describes the connections of this node, and the named ones of other nodes and agents.",
			Syntax:  "[TYPE <NORMAL | MASTER | REPLICA | PUBSUB>] [ID client-id [client-id ...]]",
			Cost:    "O(N) for N client connections"}, run: clientList, retry: atAgent},
		{Command: fsm.Command{Name: "MAINT_NOTIFICATIONS", Arity: -3, Flags: clientFlags, Group: "connection", Since: "Redis Enterprise",
			Summary: "Configures notifications that this node is about to stop.", Syntax: "<ON | OFF> [MOVING-ENDPOINT-TYPE type]",
			Cost: "O(1)"}, run: clientMaintNotifications, retry: atAgent, early: true},
		{Command: fsm.Command{Name: "NO-EVICT", Arity: 3, Flags: clientFlags | fsm.Admin, Group: "connection", Since: "7.0.0",
			Summary: "Excludes the connection from eviction, which this server does not do.", Syntax: "<ON | OFF>",
			Cost: "O(1)"}, run: clientNoEvict, retry: atAgent, early: true},
		{Command: fsm.Command{Name: "NO-TOUCH", Arity: 3, Flags: clientFlags, Group: "connection", Since: "7.2.0",
			Summary: "Keeps the connection's commands from updating LRU and LFU statistics.", Syntax: "<ON | OFF>",
			Cost: "O(1)"}, run: clientNoTouch, retry: atAgent, early: true},
		{Command: fsm.Command{Name: "PAUSE", Arity: -3, Flags: clientFlags | fsm.Admin, Group: "connection", Since: "2.9.50",
			Summary: "Pauses command processing on this node.", Syntax: "timeout [WRITE | ALL]", Cost: "O(1)"}, run: clientPause, retry: atAgent},
		{Command: fsm.Command{Name: "REPLY", Arity: 3, Flags: clientFlags, Group: "connection", Since: "3.2.0",
			Summary: "Turns replies on or off.", Syntax: "<ON | OFF | SKIP>", Cost: "O(1)"}, run: clientReply, retry: atAgent},
		{Command: fsm.Command{Name: "SETINFO", Arity: 4, Flags: clientFlags, Group: "connection", Since: "7.2.0",
			Summary: "Sets the name or version of the client's library.", Syntax: "<LIB-NAME libname | LIB-VER libver>",
			Cost: "O(1)"}, run: clientSetInfo, retry: atAgent, early: true},
		{Command: fsm.Command{Name: "SETNAME", Arity: 3, Flags: clientFlags, Group: "connection", Since: "2.6.9",
			Summary: "Names the connection.", Syntax: "connection-name", Cost: "O(1)"}, run: clientSetName, retry: atAgent, early: true},
		{Command: fsm.Command{Name: "TRACKING", Arity: -3, Flags: clientFlags, Group: "connection", Since: "6.0.0",
			Summary: "Turns invalidation messages for client-side caching on or off.",
			Syntax:  "<ON | OFF> [REDIRECT client-id] [PREFIX prefix [PREFIX prefix ...]] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]",
			Cost:    "O(1) without prefixes"}, run: clientTracking, retry: atAgent},
		{Command: fsm.Command{Name: "TRACKINGINFO", Arity: 2, Flags: clientFlags, Group: "connection", Since: "6.2.0",
			Summary: "Returns the connection's client-side caching settings.", Cost: "O(1)"}, run: clientTrackingInfo, retry: atAgent},
		{Command: fsm.Command{Name: "UNBLOCK", Arity: -3, Flags: clientFlags | fsm.Admin, Group: "connection", Since: "5.0.0",
			Summary: "Ends another client's blocking command, as a timeout or with an error.", Syntax: "client-id [TIMEOUT | ERROR]",
			Cost: "O(N) for N client connections"}, run: clientUnblock, retry: atAgent},
		{Command: fsm.Command{Name: "UNPAUSE", Arity: 2, Flags: clientFlags | fsm.Admin, Group: "connection", Since: "6.2.0",
			Summary: "Ends the effect of CLIENT PAUSE.", Cost: "O(N) for N paused clients"}, run: clientUnpause, retry: atAgent},
	},
}}

func clientID(c *conn, args [][]byte) (fsm.Reply, error) { return fsm.Int(c.id), nil }

func clientGetName(c *conn, args [][]byte) (fsm.Reply, error) {
	if name := c.profile.currentInfo().name; name != "" {
		return fsm.BulkString(name), nil
	}
	return fsm.Nil, nil
}

func clientSetName(c *conn, args [][]byte) (fsm.Reply, error) {
	if err := checkClientName(args[2], errClientName); err != nil {
		return nil, err
	}
	c.setName(args[2])
	return fsm.OK, nil
}

func clientSetInfo(c *conn, args [][]byte) (fsm.Reply, error) {
	c.profile.mu.Lock()
	defer c.profile.mu.Unlock()
	var field *string
	switch strings.ToLower(string(args[2])) {
	case "lib-name":
		field = &c.profile.info.libName
	case "lib-ver":
		field = &c.profile.info.libVersion
	default:
		return nil, fsm.NewError("ERR", fmt.Sprintf("Unrecognized option '%s'", args[2]))
	}
	invalid := fsm.NewError("ERR", fmt.Sprintf("%s cannot contain spaces, newlines or special characters.", args[2]))
	if err := checkClientName(args[3], invalid); err != nil {
		return nil, err
	}
	*field = string(args[3])
	return fsm.OK, nil
}

func clientNoEvict(c *conn, args [][]byte) (fsm.Reply, error) {
	return c.profile.toggle(&c.profile.info.noEvict, args[2])
}

func clientNoTouch(c *conn, args [][]byte) (fsm.Reply, error) {
	return c.profile.toggle(&c.profile.info.noTouch, args[2])
}

func (p *profile) toggle(field *bool, word []byte) (fsm.Reply, error) {
	on := strings.EqualFold(string(word), "on")
	if !on && !strings.EqualFold(string(word), "off") {
		return nil, fsm.ErrSyntax
	}
	p.mu.Lock()
	*field = on
	p.mu.Unlock()
	return fsm.OK, nil
}

func clientReply(c *conn, args [][]byte) (fsm.Reply, error) {
	switch strings.ToLower(string(args[2])) {
	case "on":
		c.out.mode = replyOn
		return fsm.OK, nil
	case "off":
		c.out.mode = replyOff
		return nil, nil
	case "skip":
		if c.out.mode != replyOff {
			c.out.mode = replySkip
		}
		return nil, nil
	}
	return nil, fsm.ErrSyntax
}

// clientUnblock handles CLIENT UNBLOCK, which unblocks another client of this server.
func clientUnblock(c *conn, args [][]byte) (fsm.Reply, error) {
	switch {
	case len(args) > 4:
		return nil, fsm.ErrSubcommandSyntax("CLIENT", args[1])
	case len(args) == 4 && !strings.EqualFold(string(args[3]), "timeout") && !strings.EqualFold(string(args[3]), "error"):
		return nil, fsm.NewError("ERR", "CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
	}
	why := error(errTimeIsUp)
	if len(args) == 4 && strings.EqualFold(string(args[3]), "error") {
		why = errUnblocked
	}
	id, ok := fsm.ParseInt(args[2])
	if !ok {
		return nil, fsm.ErrNotInteger
	}
	for _, other := range c.server.clients.all() {
		if b := other.profile.blocked.Load(); b != nil && other.id == id {
			b.end(why)
			return fsm.Int(1), nil
		}
	}
	return fsm.Int(0), nil
}

// clientInfoCommand answers CLIENT INFO.
func clientInfoCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	c.updateInfo()
	return verbatim(c.profile.describe(time.Now()) + "\n"), nil
}

func clientList(c *conn, args [][]byte) (fsm.Reply, error) {
	c.updateInfo()
	wanted := func(*conn) bool { return true }
	// remote filters the CLIENT LIST lines of other nodes and agents. It stays nil for CLIENT LIST ID, since client ids
	// are local.
	var remote func(line string) bool
	switch {
	case len(args) == 2:
		remote = func(string) bool { return true }
	case len(args) == 4 && strings.EqualFold(string(args[2]), "type"):
		kind, err := parseClientType(args[3])
		if err != nil {
			return nil, err
		}
		wanted = func(other *conn) bool { return other.profile.currentInfo().kind() == kind }
		remote = func(line string) bool { return remoteKind(line) == kind }
	case len(args) > 3 && strings.EqualFold(string(args[2]), "id"):
		var ids []int64
		for _, arg := range args[3:] {
			id, ok := fsm.ParseInt(arg)
			if !ok {
				return nil, fsm.NewError("ERR", "Invalid client ID")
			}
			ids = append(ids, id)
		}
		wanted = func(other *conn) bool { return slices.Contains(ids, other.id) }
	default:
		return nil, fsm.ErrSyntax
	}
	var list strings.Builder
	now, user := time.Now(), c.listedUser()
	for _, other := range c.server.clients.open() {
		if wanted(other) && (user == "" || other.profile.currentInfo().user == user) {
			list.WriteString(other.profile.describe(now))
			list.WriteByte('\n')
		}
	}
	if remote != nil {
		for line := range strings.Lines(c.server.role.remoteClients(c)) {
			if remote(line) {
				list.WriteString(line)
			}
		}
	}
	return verbatim(list.String()), nil
}
