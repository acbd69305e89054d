package resp

import (
	"strings"

	"holdfast/fsm"
)

// scriptCommands are the scripting commands that do not involve the keyspace.
var scriptCommands = []localCommand{{
	Command: fsm.Command{Name: "SCRIPT", Arity: -2, Group: "scripting", Since: "2.6.0",
		Summary: "Manages the script cache.", Cost: "See each subcommand"},
	subs: []localCommand{
		{Command: fsm.Command{Name: "DEBUG", Arity: 3, Flags: fsm.NoScript, Group: "scripting", Since: "3.2.0",
			Summary: "Accepts only NO: script debugging is not supported.", Syntax: "<YES | SYNC | NO>", Cost: "O(1)"}, run: scriptDebug, retry: atAgent},
	},
}}

func scriptDebug(_ *conn, args [][]byte) (fsm.Reply, error) {
	switch strings.ToLower(string(args[2])) {
	case "no":
		return fsm.OK, nil
	case "yes", "sync":
		return nil, fsm.NewError("ERR", "script debugging is not supported: a script runs on every node and cannot be paused")
	}
	return nil, fsm.NewError("ERR", "Use SCRIPT DEBUG YES/SYNC/NO")
}
