package resp

import (
	"math"
	"strconv"
	"strings"
	"time"

	"holdfast/fsm"
)

// debugCommands has DEBUG, which is a single row as in Redis: its subcommands have no rows of their own.
var debugCommands = []localCommand{{
	Command: fsm.Command{Name: "DEBUG", Arity: -2, Flags: adminFlags | fsm.Loading | fsm.Stale, Group: "server", Since: "1.0.0",
		Summary: "Hashes the keyspace or stalls the connection, for tests.", Syntax: "<DIGEST | SLEEP seconds | HELP>", Cost: "See each subcommand"},
	run: debugCommand, retry: repeatable,
}}

func debugCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	switch sub := strings.ToLower(string(args[1])); {
	case sub == "help" && len(args) == 2:
		return statusLines([]string{
			"DEBUG <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
			"DIGEST",
			"    Returns a hash of the whole keyspace, equal on nodes that applied the same entries.",
			"SLEEP <seconds>",
			"    Blocks this connection only, for a time that may have a fraction.",
			"HELP",
			"    Lists the subcommands.",
		}), nil
	case sub == "digest" && len(args) == 2:
		digest, err := c.server.node.Digest(c.ctx)
		if err != nil {
			return nil, err
		}
		return fsm.Status(digest), nil
	case sub == "sleep" && len(args) == 3:
		return c.sleep(args[2])
	}
	return nil, fsm.ErrSubcommandSyntax("DEBUG", args[1])
}

// sleep runs DEBUG SLEEP, and blocks only this connection. In Redis the command stops the whole server, which here
// would only make another node the leader.
func (c *conn) sleep(arg []byte) (fsm.Reply, error) {
	seconds, err := strconv.ParseFloat(string(arg), 64)
	if err != nil || math.IsNaN(seconds) || seconds > 1e9 {
		return nil, fsm.ErrNotFloat
	}
	select {
	case <-time.After(time.Duration(seconds * float64(time.Second))):
	case <-c.ctx.Done():
		c.closeAfterReply()
	}
	return fsm.OK, nil
}
