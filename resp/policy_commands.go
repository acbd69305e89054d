package resp

import (
	"fmt"
	"strings"

	"holdfast/fsm"
	"holdfast/fsm/session/preset"
)

// policyCommands makes POLICY SET a command of the connection, which an agent passes on as it is: nodes of version 2
// refuse it among an agent's own requests. POLICY PRESET and SESSION REVOKEALL become other requests before they
// enter the log. The other subcommands of both are in package fsm.
var policyCommands = []localCommand{{
	Command: fsm.Command{Name: "POLICY"},
	subs: []localCommand{
		{Command: fsm.Command{Name: "PRESET", Arity: -3, Flags: fsm.Write | fsm.Admin | fsm.NoScript | fsm.NoMulti,
			Group: "server", Since: "Holdfast",
			Summary: "Sets the policies that index and fence the sessions of a web framework. With OBSERVE, the fence only counts and lists what it would drop.",
			Syntax:  "framework [PREFIX prefix] [PATH path] [OBSERVE]",
			Cost:    "O(N) where N is the number of keys, in the background"}, run: policyPreset},
		{Command: keyspaceCommand("POLICY", "SET"), run: policySet},
	},
}, {
	Command: fsm.Command{Name: "SESSION"},
	subs:    []localCommand{{Command: keyspaceCommand("SESSION", "REVOKEALL"), run: sessionRevokeAll}},
}}

// keyspaceCommand returns the row that the keyspace has for a subcommand, or for a command without any.
func keyspaceCommand(container, name string) fsm.Command {
	command, err := fsm.Lookup([][]byte{[]byte(container), []byte(name)})
	if err != nil {
		panic(err)
	}
	return *command
}

func policySet(c *conn, args [][]byte) (fsm.Reply, error) {
	return c.writeRequest(fsm.Request{Calls: []fsm.Call{{Args: args}}})
}

// policyPreset expands a preset to one POLICY SET, so that the log does not depend on the table of presets.
func policyPreset(c *conn, args [][]byte) (fsm.Reply, error) {
	p, ok := preset.Lookup(string(args[2]))
	if !ok {
		var names []string
		for _, p := range preset.All() {
			names = append(names, p.Name)
		}
		return nil, fsm.NewError("ERR", fmt.Sprintf("unknown preset '%.64s': the presets are %s", args[2], strings.Join(names, ", ")))
	}
	prefix, path, observe := p.Prefix, "", false
	for options := args[3:]; len(options) > 0; options = options[1:] {
		switch option := strings.ToUpper(string(options[0])); {
		case option == "OBSERVE":
			observe = true
		case option == "PREFIX" && len(options) > 1:
			prefix, options = string(options[1]), options[1:]
		case option == "PATH" && len(options) > 1:
			path, options = string(options[1]), options[1:]
		default:
			return nil, fsm.ErrSyntax
		}
	}
	expand := p.MarkedPolicies
	if c.server.store.Status().Version == fsm.VersionSessionMarks-1 { // still earlier ones refuse every preset
		expand = p.Policies
		c.server.log.Warn("at cluster version 3 a preset sets no marks, so its fence also drops a new login on the same id: "+
			"run POLICY PRESET again at version 4", "preset", p.Name)
	}
	policies, err := expand(path)
	if err != nil {
		return nil, fsm.NewError("ERR", err.Error())
	}
	if observe {
		for i := 0; i < len(policies); i += 2 { // names and values
			if policies[i] == "fence" {
				policies[i+1] += ",observe"
			}
		}
	}
	var line [][]byte
	for _, word := range append([]string{"POLICY", "SET", prefix}, policies...) {
		line = append(line, []byte(word))
	}
	return policySet(c, line)
}
