package resp

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"holdfast/fsm"
)

// localCommand is a row of the command table that this package declares: a command about the
// connection or the node. It has the columns of the keyspace's rows and its own kind of
// handler.
type localCommand struct {
	fsm.Command
	run       handler    // the handler; nil if the command has only subcommands
	retry     retry      // whether an agent may resend the command; required for every row with a handler
	toRequest translator // turns the command into a request for the log; nil unless retry is withID
	// early means that the command may run before the commands ahead of it in a pipeline, because it neither sees nor
	// changes what they do.
	early bool
	// publishes means that the command publishes a message. Consecutive such commands of a pipeline share a command
	// batch.
	publishes bool
	subs      []localCommand // subcommands, such as GET of CONFIG
}

// handler runs one command. The number of args fits the row's arity. args are valid only
// during the call: copy what is kept.
type handler func(c *conn, args [][]byte) (fsm.Reply, error)

// retry says how a command of this package survives the failure of an agent's node without running twice. Keyspace
// commands do not need it: their writes have request ids, and their reads can be repeated.
type retry uint8

const (
	atAgent    retry = iota + 1 // the agent runs the handler itself, and any writes and messages that it sends have ids
	repeatable                  // a node runs the command, and it may be resent because it changes nothing
	withID                      // a node turns the command into a request under the agent's id: see administration.go
	sentOnce                    // a node runs the command; it is never resent, because no id deduplicates an effect outside the keyspace
)

// row is one command in the command table, which joins the commands of this package and those of the keyspace.
type row struct {
	fsm.Command
	full      string          // the full name in lower case: "config|get"
	run       handler         // the handler; nil if the keyspace runs the command
	retry     retry           // whether an agent may resend the command: see localCommand.retry
	toRequest translator      // turns an administrative command into a request: see localCommand.toRequest
	early     bool            // may run ahead of earlier pipelined commands: see localCommand.early
	publishes bool            // publishes a message: see localCommand.publishes
	subs      map[string]*row // subcommands by upper case name; nil if there are none
	list      []*row          // the subcommands, sorted by name
	audit     *auditRule      // how the command appears in the audit trail; nil if it does not
	stats     rowStats

	checkedByNode bool // in an agent's table: the node checks the user's permission for the command, so the agent need not
}

// table has all commands that clients can send.
type table struct {
	rows map[string]*row // the commands by upper case name
	list []*row          // the commands, sorted by name

	grant   *row   // row of the internal command GRANT, which agents send behind reads: see checkGrant
	touches []*row // rows of the write commands that can be touches, which only extend a TTL
}

// newTable joins the keyspace's commands that clients may send with the commands of this package.
func newTable() *table {
	t := &table{rows: make(map[string]*row)}
	for _, command := range fsm.Commands() {
		r := keyspaceRow(command)
		t.rows[r.Name] = r
		if r.Touch != nil && r.Flags&fsm.Write != 0 {
			t.touches = append(t.touches, r)
		}
	}
	t.grant = keyspaceRow(keyspaceCommand(fsm.GrantName, ""))
	for _, group := range [][]localCommand{
		aclCommands, agentCommands, clientCommands, clusterCommands, commandCommands, configCommands, connectionCommands,
		debugCommands, latencyCommands, lockCommands, memoryCommands, migrationCommands, monitorCommands, policyCommands, pubsubCommands, replicationCommands,
		scriptCommands, sentinelCommands, serverCommands, shutdownCommands, slowLogCommands, transactionCommands,
	} {
		for _, l := range group {
			r := localRow(l)
			if data := t.rows[r.Name]; data != nil { // both this package and fsm have subcommands of this command, as with MEMORY
				delete(r.subs, "HELP")
				maps.Copy(data.subs, r.subs)
				data.addHelp()
				continue
			}
			t.rows[r.Name] = r
		}
	}
	t.list = byName(t.rows)
	return t
}

func keyspaceRow(command fsm.Command) *row {
	r := &row{Command: command, full: command.FullName()}
	r.audit = auditRules[r.full]
	if len(command.Subcommands) > 0 {
		r.subs = make(map[string]*row)
		for _, sub := range command.Subcommands {
			r.subs[sub.Name] = keyspaceRow(sub)
		}
		r.addHelp()
	}
	return r
}

func localRow(l localCommand) *row {
	r := &row{Command: l.Command, full: l.FullName(), run: l.run, retry: l.retry, toRequest: l.toRequest, early: l.early, publishes: l.publishes}
	r.audit = auditRules[r.full]
	if len(l.subs) > 0 {
		r.subs = make(map[string]*row)
		for _, sub := range l.subs {
			sub.Container = r.Name
			r.subs[sub.Name] = localRow(sub)
		}
		r.addHelp()
	}
	r.Complete(r.subs != nil)
	return r
}

// addHelp adds the subcommand HELP if it is missing, and rebuilds the sorted list of subcommands.
func (r *row) addHelp() {
	if r.subs["HELP"] == nil {
		r.subs["HELP"] = localRow(localCommand{
			Command: fsm.Command{Name: "HELP", Arity: 2, Flags: fsm.Loading | fsm.Stale, Group: r.Group,
				Since: "5.0.0", Summary: "Lists the subcommands.", Cost: "O(1)", Container: r.Name},
			run:   func(*conn, [][]byte) (fsm.Reply, error) { return r.help(), nil },
			retry: atAgent,
		})
	}
	r.list = byName(r.subs)
	if help := r.subs["HELP"]; help.run != nil && slices.ContainsFunc(r.list, (*row).isRunByNode) {
		help.retry = repeatable // an agent asks its node, which knows best which subcommands it has
	}
}

func byName(rows map[string]*row) []*row {
	list := slices.Collect(maps.Values(rows))
	slices.SortFunc(list, func(a, b *row) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// lookup finds the row of a command line: that of the subcommand, if the command has any.
// Upper and lower case make no difference. For an unknown subcommand it returns both the
// row of the command and an error.
func (t *table) lookup(args [][]byte) (*row, error) {
	r := find(t.rows, args[0])
	switch {
	case r == nil:
		return nil, fsm.ErrUnknownCommand(args)
	case r.subs == nil || len(args) == 1:
		return r, nil // the caller's arity check rejects a command that lacks its subcommand, except for a bare COMMAND
	}
	sub := find(r.subs, args[1])
	if sub == nil && r.full == "cluster" && slotCommands[strings.ToLower(string(args[1]))] {
		return r, errNoCluster
	}
	if sub == nil {
		return r, fsm.ErrUnknownSubcommand(r.Name, args[1])
	}
	return sub, nil
}

// byFullName finds a row by a name as in COMMAND INFO: "get" or "config|get". It returns nil
// if there is none.
func (t *table) byFullName(name []byte) *row {
	container, sub, nested := strings.Cut(string(name), "|")
	r := find(t.rows, []byte(container))
	if r != nil && nested {
		r = find(r.subs, []byte(sub))
	}
	return r
}

// maxNamed limits how many commands a client may name, as in COMMAND INFO. It exceeds the number of commands, and
// bounds a reply that describes a command again each time it is named.
const maxNamed = 1024

var errTooManyNamed = fsm.NewError("ERR", fmt.Sprintf("at most %d commands can be named", maxNamed))

// named looks up the full command names that a client has sent. The row of an unknown name is nil.
func (t *table) named(names [][]byte) ([]*row, error) {
	if len(names) > maxNamed {
		return nil, errTooManyNamed
	}
	rows := make([]*row, len(names))
	for i, name := range names {
		rows[i] = t.byFullName(name)
	}
	return rows, nil
}

func find(rows map[string]*row, name []byte) *row {
	var upper [32]byte // longer than any command name
	if len(name) > len(upper) {
		return nil
	}
	for i, c := range name {
		if c >= 'a' && c <= 'z' {
			c -= 'a' - 'A'
		}
		upper[i] = c
	}
	return rows[string(upper[:len(name)])]
}

// all calls visit for every row, and for each command before its subcommands.
func (t *table) all(visit func(*row)) {
	for _, r := range t.list {
		visit(r)
		for _, sub := range r.list {
			visit(sub)
		}
	}
}

// help returns the reply to HELP: the subcommands that this server has.
func (r *row) help() fsm.Reply {
	lines := []string{r.Name + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"}
	for _, sub := range r.list {
		if sub.Name != "HELP" {
			lines = append(lines, strings.TrimSpace(sub.Name+" "+sub.Syntax), "    "+sub.Summary)
		}
	}
	return statusLines(append(lines, "HELP", "    Lists the subcommands."))
}
