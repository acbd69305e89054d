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
	run       handler    // nil if there are only subcommands
	retry     retry      // every row with a handler states it
	toRequest translator // nil unless retry is withID
	// early means that the command may run before those ahead of it in a pipeline: it neither sees nor
	// changes what they do.
	early bool
	// publishes means that the command sends a message. Consecutive ones of a pipeline share a batch.
	publishes bool
	subs      []localCommand // subcommands, such as GET of CONFIG
}

// handler runs one command. The number of args fits the row's arity. args are valid only
// during the call: copy what is kept.
type handler func(c *conn, args [][]byte) (fsm.Reply, error)

// retry says how a command of this package gets through the failure of an agent's node without running twice. The commands of the
// keyspace need none: their writes have request ids, and their reads are repeated.
type retry uint8

const (
	atAgent    retry = iota + 1 // the agent runs the handler, whose writes and messages have ids
	repeatable                  // a node runs it, and it changes nothing
	withID                      // a node turns it into a request under the agent's id: see administration.go
	sentOnce                    // a node runs it, and its effect lies outside the keyspace, which alone remembers ids
)

// row is a row of the joined table: a command of this package or of the keyspace.
type row struct {
	fsm.Command
	full      string          // the full name in lower case: "config|get"
	run       handler         // nil if the keyspace runs the command
	retry     retry           // see localCommand
	toRequest translator      // see localCommand
	early     bool            // see localCommand
	publishes bool            // see localCommand
	subs      map[string]*row // subcommands by upper case name; nil if there are none
	list      []*row          // subs, sorted by name
	stats     rowStats

	checkedByNode bool // in the table of an agent: the node checks the user's rights to the command
}

// table has all commands that clients can send.
type table struct {
	rows map[string]*row // by upper case name
	list []*row          // sorted by name

	grant   *row   // of the internal command that agents send behind reads: see checkGrant
	touches []*row // of the writes that can be touches
}

// newTable joins the rows of the keyspace, as far as they are for clients, with the rows of
// this package.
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
		debugCommands, latencyCommands, memoryCommands, migrationCommands, monitorCommands, policyCommands, pubsubCommands, replicationCommands,
		scriptCommands, sentinelCommands, serverCommands, shutdownCommands, slowLogCommands, transactionCommands,
	} {
		for _, l := range group {
			r := localRow(l)
			if data := t.rows[r.Name]; data != nil { // this package and fsm each have subcommands of it, as of MEMORY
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

// addHelp sorts the subcommands, after adding HELP if it is missing.
func (r *row) addHelp() {
	if r.subs["HELP"] == nil {
		r.subs["HELP"] = localRow(localCommand{
			Command: fsm.Command{Name: "HELP", Arity: 2, Flags: fsm.Loading | fsm.Stale, Group: r.Group,
				Since: "5.0.0", Summary: "Prints this help.", Cost: "O(1)", Container: r.Name},
			run:   func(*conn, [][]byte) (fsm.Reply, error) { return r.help(), nil },
			retry: atAgent,
		})
	}
	r.list = byName(r.subs)
	if help := r.subs["HELP"]; help.run != nil && slices.ContainsFunc(r.list, (*row).isRanByNode) {
		help.retry = repeatable // the node knows which subcommands it has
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
		return r, nil // without a subcommand the arity is wrong, except for COMMAND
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

// maxNamed is more than there are commands. It bounds a reply that describes a command again for each time that it is named.
const maxNamed = 1024

var errTooManyNamed = fsm.NewError("ERR", fmt.Sprintf("at most %d commands can be named", maxNamed))

// named is byFullName for the names that a client has sent.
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

// all visits every row, and each command before its subcommands.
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
	return statusLines(append(lines, "HELP", "    Prints this help."))
}
