package fsm

var streamGroupCommands = []Command{
	{Name: "XGROUP", Arity: -2, Group: "stream", Since: "5.0.0",
		Summary: "Changes consumer groups and their consumers.", Cost: "See each subcommand", Subcommands: []Command{
			{Name: "CREATE", Arity: -5, Flags: Write | DenyOOM | Partial, Keys: secondKey, KeyFlags: "RW insert", Group: "stream", Since: "5.0.0",
				Summary: "Adds a group that will deliver the stream's entries after an id.",
				Syntax:  "key group <id | $> [MKSTREAM] [ENTRIESREAD entries-read]", Cost: "O(1)", Run: xgroupCreateCommand},
			{Name: "CREATECONSUMER", Arity: 5, Flags: Write | DenyOOM | Partial, Keys: secondKey, KeyFlags: "RW insert", Group: "stream", Since: "6.2.0",
				Summary: "Registers a consumer name with a group ahead of its first read.", Syntax: "key group consumer", Cost: "O(1)", Run: xgroupCreateconsumerCommand},
			{Name: "DELCONSUMER", Arity: 5, Flags: Write, Keys: secondKey, KeyFlags: "RW delete", Group: "stream", Since: "5.0.0",
				Summary: "Deletes a consumer of a group, and discards its pending entries.", Syntax: "key group consumer", Cost: "O(1)", Run: xgroupDelconsumerCommand},
			{Name: "DESTROY", Arity: 4, Flags: Write, Keys: secondKey, KeyFlags: "RW delete", Group: "stream", Since: "5.0.0",
				Summary: "Drops a group, along with its consumers and pending entries.",
				Syntax:  "key group", Cost: "O(N*log(N)) for N pending entries and consumers", Run: xgroupDestroyCommand},
			{Name: "HELP", Arity: 2, Flags: Loading | Stale, Group: "stream", Since: "5.0.0",
				Summary: "Lists the subcommands.", Cost: "O(1)", Run: xgroupHelpCommand},
			{Name: "SETID", Arity: -5, Flags: Write | Partial, Keys: secondKey, Group: "stream", Since: "5.0.0",
				Summary: "Makes a group continue with the entries after an id.", Syntax: "key group <id | $> [ENTRIESREAD entries-read]", Cost: "O(1)", Run: xgroupSetidCommand},
		}},
}

// groupChanged emits a keyspace event for a change of a consumer group. As in Redis, it does not count as a change of
// the key for WATCH, because the stream's entries stay the same.
func (tx *Tx) groupChanged(event string, key []byte) {
	tx.m.emit(tx.db, streamEvent, event, string(key))
}

// xgroupOptions are the options of XGROUP CREATE and SETID.
type xgroupOptions struct {
	create bool  // MKSTREAM: create the stream if it is missing
	read   int64 // value of ENTRIESREAD; unknownRead if the option is absent
}

func parseXgroup(args [][]byte) (o xgroupOptions, err error) {
	o.read = unknownRead
	for i := 5; i < len(args); i++ {
		switch {
		case is(args[1], "CREATE") && is(args[i], "MKSTREAM"):
			o.create = true
		case is(args[i], "ENTRIESREAD") && i+1 < len(args):
			i++
			o.read, err = intArg(args[i])
			if err != nil {
				return o, err
			}
			if o.read < 0 && o.read != unknownRead {
				return o, NewError("ERR", "value for ENTRIESREAD must be positive or -1")
			}
		default:
			return o, ErrSubcommandSyntax("XGROUP", args[1])
		}
	}
	return o, nil
}

// namedGroup returns the stream and the consumer group that an XGROUP subcommand names. A missing stream is an error;
// ok is false if only the group is missing.
func namedGroup(tx *Tx, args [][]byte) (s *stream, group streamGroup, ok bool, err error) {
	s, ok, err = get[*stream](tx, args[2])
	if err == nil && !ok {
		err = NewError("ERR", "The XGROUP subcommand requires the key to exist. "+
			"Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.")
	}
	if err != nil {
		return nil, group, false, err
	}
	group, ok = s.groups.group(args[3])
	return s, group, ok, nil
}

// editGroup is like namedGroup, but a missing group is an error too, and the caller may modify the returned stream.
func editGroup(tx *Tx, args [][]byte) (s *stream, group streamGroup, err error) {
	_, group, ok, err := namedGroup(tx, args)
	if err == nil && !ok {
		err = errNoGroupIn(args[2], args[3])
	}
	if err != nil {
		return nil, group, err
	}
	s, _, _ = edit[*stream](tx, args[2])
	return s, group, nil
}

func errNoGroupIn(key, group []byte) error {
	return NewError("NOGROUP", "No such consumer group '"+string(group)+"' for key name '"+string(key)+"'")
}

// groupIDArg parses the id after which a consumer group starts reading. "$" is the last id of s, or 0-0 if s is nil.
func groupIDArg(arg []byte, s *stream) (streamID, error) {
	if string(arg) != "$" {
		return streamIDArg(arg, 0)
	}
	if s == nil {
		return streamID{}, nil
	}
	return s.last, nil
}

func xgroupCreateCommand(tx *Tx, args [][]byte) (Reply, error) {
	o, err := parseXgroup(args)
	if err != nil {
		return nil, err
	}
	s, there, err := get[*stream](tx, args[2])
	if err == nil && !there && !o.create {
		_, _, _, err = namedGroup(tx, args)
	}
	if err != nil {
		return nil, err
	}
	if len(args) > 8 { // more than 8 arguments mean that an option is repeated
		return nil, ErrSubcommandSyntax("XGROUP", args[1])
	}
	id, err := groupIDArg(args[4], s)
	if err != nil {
		return nil, err
	}
	if there {
		if _, exists := s.groups.group(args[3]); exists {
			return nil, NewError("BUSYGROUP", "Consumer Group name already exists")
		}
	}
	s, _ = getOrCreate(tx, args[2], newStream)
	s.groups.createGroup(args[3], id, o.read)
	if there {
		tx.groupChanged("xgroup-create", args[2])
	} else {
		tx.changed(streamEvent, "xgroup-create", args[2])
	}
	return OK, nil
}

func xgroupSetidCommand(tx *Tx, args [][]byte) (Reply, error) {
	o, err := parseXgroup(args)
	if err != nil {
		return nil, err
	}
	s, group, err := editGroup(tx, args)
	if err != nil {
		return nil, err
	}
	if len(args) > 7 {
		return nil, ErrSubcommandSyntax("XGROUP", args[1])
	}
	switch string(args[4]) {
	case "-":
		group.last = streamID{}
	case "+":
		group.last = lastStreamID
	default:
		group.last, err = groupIDArg(args[4], s)
		if err != nil {
			return nil, err
		}
	}
	group.read = o.read
	s.groups.byName.Set(group)
	tx.groupChanged("xgroup-setid", args[2])
	return OK, nil
}

func xgroupDestroyCommand(tx *Tx, args [][]byte) (Reply, error) {
	_, group, ok, err := namedGroup(tx, args)
	if err != nil || !ok {
		return Int(0), err
	}
	s, _, _ := edit[*stream](tx, args[2])
	s.groups.destroyGroup(group)
	tx.m.waiters.signalReady(tx.db, args[2]) // wake the clients blocked in the group, which get an error
	tx.groupChanged("xgroup-destroy", args[2])
	return Int(1), nil
}

func xgroupCreateconsumerCommand(tx *Tx, args [][]byte) (Reply, error) {
	s, group, err := editGroup(tx, args)
	if err != nil {
		return nil, err
	}
	if _, there := s.groups.consumer(group, args[4]); there {
		return Int(0), nil
	}
	s.groups.createConsumer(group, args[4], tx.Now())
	tx.groupChanged("xgroup-createconsumer", args[2])
	return Int(1), nil
}

func xgroupDelconsumerCommand(tx *Tx, args [][]byte) (Reply, error) {
	s, group, err := editGroup(tx, args)
	if err != nil {
		return nil, err
	}
	c, ok := s.groups.consumer(group, args[4])
	if !ok {
		return Int(0), nil
	}
	pending := s.groups.deleteConsumer(c)
	tx.groupChanged("xgroup-delconsumer", args[2])
	return Int(int64(pending)), nil
}

func xgroupHelpCommand(tx *Tx, args [][]byte) (Reply, error) {
	if !tx.since(ownHelp) {
		return xgroupHelpV7(), nil
	}
	return helpReply(
		"XGROUP <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
		"CREATE <key> <groupname> <id|$> [option]", "    Adds a group that will deliver the entries after the id; $ stands for the last one.",
		"    * MKSTREAM", "      Treats a missing key as a stream without entries, and stores that.",
		"    * ENTRIESREAD entries_read", "      Says how many entries the group has read, from which its lag follows.",
		"CREATECONSUMER <key> <groupname> <consumer>", "    Registers a consumer name with the group ahead of its first read.",
		"DELCONSUMER <key> <groupname> <consumer>", "    Drops the consumer, and returns how many pending entries went with it.",
		"DESTROY <key> <groupname>", "    Drops the group, along with its consumers and pending entries.",
		"SETID <key> <groupname> <id|$> [ENTRIESREAD entries_read]", "    Makes the group continue with the entries after the id.",
		"HELP", "    Lists the subcommands."), nil
}
