package resp

import (
	"strings"

	"holdfast/fsm"
)

// describeKeys returns a range of keys of a command as a key specification of COMMAND.
func describeKeys(command *row, r fsm.KeyRange) fsm.Reply {
	notes := ""
	switch {
	case command.Flags&fsm.NoMandatoryKeys != 0 && !strings.HasPrefix(command.full, "evalsha"):
		// EVALSHA is excluded from this case, because its key specification in Redis has no "notes".
		notes = "The script may use its keys in every way that the flags allow."
	case r.Derived:
		notes = "What BY and GET read has names that are made of the elements."
	case r.Store && r.Word == "":
		notes = "STORE can appear anywhere."
	}
	var m mapBuilder
	if notes != "" {
		m.key("notes").BulkString(notes)
	}
	statusSet(m.key("flags"), r.Use)
	if r.Derived || r.Store && r.Word == "" {
		m.key("begin_search").Append(typed("unknown"))
		m.key("find_keys").Append(typed("unknown"))
		return m.reply()
	}
	if r.Word != "" {
		m.key("begin_search").Append(typed("keyword", field{"keyword", r.Word}, field{"startfrom", r.From}))
		m.key("find_keys").Append(typed("range", field{"lastkey", 0}, field{"keystep", r.Step}, field{"limit", 0}))
		return m.reply()
	}
	if r.Streams != 0 {
		m.key("begin_search").Append(typed("keyword", field{"keyword", "STREAMS"}, field{"startfrom", r.Streams}))
		m.key("find_keys").Append(typed("range", field{"lastkey", -1}, field{"keystep", r.Step}, field{"limit", 2}))
		return m.reply()
	}
	if r.NumKeys != 0 {
		m.key("begin_search").Append(typed("index", field{"index", r.NumKeys}))
		m.key("find_keys").Append(typed("keynum", field{"keynumidx", 0}, field{"firstkey", 1}, field{"keystep", r.Step}))
		return m.reply()
	}
	last := r.Last
	if last > 0 {
		last -= r.First // Redis's lastkey is relative to the first key, unless it is negative and counts from the end
	}
	m.key("begin_search").Append(typed("index", field{"index", r.First}))
	m.key("find_keys").Append(typed("range", field{"lastkey", last}, field{"keystep", r.Step}, field{"limit", 0}))
	return m.reply()
}

type field struct {
	name  string
	value any // a string or an int
}

// typed returns the value of begin_search or find_keys in a key specification: a map with kind as its "type", and
// fields as its "spec".
func typed(kind string, fields ...field) fsm.Reply {
	var spec, m mapBuilder
	for _, f := range fields {
		if text, ok := f.value.(string); ok {
			spec.key(f.name).BulkString(text)
		} else {
			spec.key(f.name).Int(int64(f.value.(int)))
		}
	}
	m.key("type").BulkString(kind)
	m.key("spec").Append(spec.reply())
	return m.reply()
}
