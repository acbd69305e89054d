package resp

import (
	"slices"

	"holdfast/fsm"
)

// commandDocs answers with the documentation of the given commands, or of all of them. It
// ignores unknown names.
func commandDocs(c *conn, args [][]byte) (fsm.Reply, error) {
	rows, err := c.commands().named(args[2:])
	if err != nil {
		return nil, err
	}
	rows = slices.DeleteFunc(rows, func(r *row) bool { return r == nil })
	if len(args) == 2 {
		rows = c.commands().list
	}
	var b fsm.Builder
	docsOf(&b, rows)
	return b.Reply(), nil
}

func docsOf(b *fsm.Builder, rows []*row) {
	b.Map(len(rows))
	for _, r := range rows {
		b.BulkString(r.full)
		b.Append(r.docs())
	}
}

// docs returns the documentation of one command. Empty columns are left out.
func (r *row) docs() fsm.Reply {
	var m mapBuilder
	for _, f := range [][2]string{{"summary", r.Summary}, {"since", r.Since}, {"group", r.Group}, {"complexity", r.Cost}} {
		if f[1] != "" {
			m.key(f[0]).BulkString(f[1])
		}
	}
	if arguments := parseSyntax(r.Syntax); len(arguments) > 0 {
		docsOfArguments(m.key("arguments"), arguments, &keyCounter{ranges: len(r.KeyRanges())})
	}
	if len(r.list) > 0 {
		docsOf(m.key("subcommands"), r.list)
	}
	return m.reply()
}

// keyCounter gives each argument that is a key the index of its key specification. There may
// be fewer specifications than arguments: then the last one covers the rest.
type keyCounter struct{ ranges, seen int }

func (k *keyCounter) next() int {
	k.seen++
	return min(k.seen, k.ranges) - 1
}

func docsOfArguments(b *fsm.Builder, arguments []argument, keys *keyCounter) {
	b.Array(len(arguments))
	for i := range arguments {
		b.Append(arguments[i].docs(keys))
	}
}

func (a *argument) docs(keys *keyCounter) fsm.Reply {
	kind, spec := a.kind, -1
	if kind == "key" {
		spec = keys.next()
		if spec < 0 {
			kind = "string" // the argument's name suggests a key, but the command has no keys
		}
	}
	var m mapBuilder
	m.key("name").BulkString(a.name)
	m.key("type").BulkString(kind)
	if spec >= 0 {
		m.key("key_spec_index").Int(int64(spec))
	}
	if a.token != "" {
		m.key("token").BulkString(a.token)
	}
	if flags := a.flags(); len(flags) > 0 {
		statusSet(m.key("flags"), flags)
	}
	if len(a.args) > 0 {
		docsOfArguments(m.key("arguments"), a.args, keys)
	}
	return m.reply()
}

func (a *argument) flags() (flags []string) {
	if a.optional {
		flags = append(flags, "optional")
	}
	if a.multiple {
		flags = append(flags, "multiple")
	}
	if a.multipleToken {
		flags = append(flags, "multiple_token")
	}
	return flags
}
