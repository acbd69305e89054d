package resp

import (
	"fmt"
	"strings"

	"holdfast/fsm"
)

var configCommands = []localCommand{{
	Command: fsm.Command{Name: "CONFIG", Arity: -2, Group: "server", Since: "2.0.0",
		Summary: "Reads and sets configuration parameters.", Cost: "See each subcommand"},
	subs: []localCommand{
		{Command: fsm.Command{Name: "GET", Arity: -3, Flags: adminFlags | fsm.Loading | fsm.Stale, Group: "server", Since: "2.0.0",
			Summary: "Returns the parameters whose names match.", Syntax: "parameter [parameter ...]",
			Cost: "O(N) for N parameters"}, run: configGet, retry: repeatable},
		{Command: fsm.Command{Name: "RESETSTAT", Arity: 2, Flags: adminFlags | fsm.Loading | fsm.Stale, Group: "server", Since: "2.0.0",
			Summary: "Resets the counters of this node's INFO.", Cost: "O(1)"}, run: configResetStat, retry: sentOnce},
		{Command: fsm.Command{Name: "REWRITE", Arity: 2, Flags: adminFlags | fsm.Loading | fsm.Stale, Group: "server", Since: "2.8.0",
			Summary: "Does nothing: CONFIG SET already persists its changes on every node.", Cost: "O(1)"}, run: okCommand, retry: repeatable},
		{Command: fsm.Command{Name: "SET", Arity: -4, Flags: adminFlags | fsm.Loading | fsm.Stale, Group: "server", Since: "2.0.0",
			Summary: "Changes parameters of the whole cluster.", Syntax: "parameter value [parameter value ...]",
			Cost: "O(N) for N parameters"}, run: changeEverywhere, toRequest: configSet, retry: withID},
	},
}}

func configGet(c *conn, args [][]byte) (fsm.Reply, error) {
	s := c.server
	if err := s.awaitLoaded(c.ctx); err != nil { // the replay would show earlier settings
		return nil, err
	}
	s.loadSettings()
	var pairs []string
	for _, name := range parameterNames {
		for _, pattern := range args[2:] {
			if shown, ok := shownAs(name, string(pattern)); ok {
				pairs = append(pairs, shown, findParameter(name).value(s))
				break
			}
		}
	}
	var b fsm.Builder
	b.Map(len(pairs) / 2)
	for _, text := range pairs {
		b.BulkString(text)
	}
	return b.Reply(), nil
}

// shownAs reports whether CONFIG GET with a pattern shows a parameter, and under which name. As in Redis, a name without
// wildcards is shown as the client has spelled it.
func shownAs(name, pattern string) (shown string, ok bool) {
	if strings.ContainsAny(pattern, "*?[") {
		return name, matches(pattern, name)
	}
	return pattern, strings.EqualFold(pattern, name)
}

func configResetStat(c *conn, args [][]byte) (fsm.Reply, error) {
	c.server.stats.reset(c.server.store.Status())
	c.server.accounts.aclLog.resetCounts()
	c.server.table.all(func(r *row) { r.stats.reset() })
	return fsm.OK, nil
}

// configSet is the translator of CONFIG SET. It validates all pairs, and its lines form one request, so the changes
// take effect together on every node and survive restarts.
func configSet(s *Server, args [][]byte) (lines []commandLine, err error) {
	if len(args)%2 != 0 {
		return nil, fsm.ErrSyntax
	}
	s.loadSettings()
	call, rules, err := s.parseConfigSet(args[2:])
	if err != nil {
		return nil, err
	}
	if rules != nil { // requirepass is stored as the password of the default user
		setUser, err := s.setUserCommand("default", rules)
		if err != nil {
			return nil, err
		}
		lines = append(lines, setUser)
	}
	if len(call) > 2 { // the internal CONFIG SET is left out if it has no pairs, as when only requirepass and fixed parameters were given
		lines = append(lines, call)
	}
	return lines, nil
}

// parseConfigSet validates the name-value pairs of CONFIG SET. It returns the command line with which the keyspace
// stores them, and the ACL rules that set requirepass, or nil if that is not among them.
func (s *Server) parseConfigSet(pairs [][]byte) (call [][]byte, rules []string, err error) {
	call = [][]byte{[]byte("CONFIG"), []byte("SET")}
	seen := make(map[string]bool)
	for i := 0; i < len(pairs); i += 2 {
		name := strings.ToLower(string(pairs[i]))
		p := findParameter(name)
		switch {
		case p == nil:
			return nil, nil, fsm.NewError("ERR", fmt.Sprintf("Unknown option or number of arguments for CONFIG SET - '%s'", pairs[i]))
		case seen[name]:
			return nil, nil, errConfigSet(string(pairs[i]), "duplicate parameter")
		}
		seen[name] = true
		value, err := p.check(s, string(pairs[i+1]))
		switch {
		case err != nil:
			return nil, nil, errConfigSet(name, err.Error())
		case name == "requirepass" && value == "":
			rules = []string{"resetpass", "nopass"}
		case name == "requirepass":
			rules = []string{"resetpass", ">" + value}
		case p.kind == replicated || p.kind == agreed || p.kind == unused:
			call = append(call, []byte(p.name), []byte(value))
		}
	}
	if rules != nil && seen[fsm.DatabasesSetting] {
		// One CONFIG SET must not have both requirepass and databases, because the keyspace could change the password
		// and then reject the number of databases.
		return nil, nil, errConfigSet(fsm.DatabasesSetting, "set it and requirepass in separate commands")
	}
	return call, rules, nil
}

func errConfigSet(name, why string) error {
	return fsm.NewError("ERR", fmt.Sprintf("CONFIG SET failed (possibly related to argument '%s') - %s", name, why))
}
