package fsm

var streamInfoCommands = []Command{
	{Name: "XINFO", Arity: -2, Group: "stream", Since: "5.0.0",
		Summary: "Inspects streams and their consumer groups.", Cost: "See each subcommand", Subcommands: []Command{
			{Name: "CONSUMERS", Arity: 4, Flags: ReadOnly, Keys: secondKey, Group: "stream", Since: "5.0.0",
				Summary: "Shows the pending count and idle time of each consumer in a group.", Syntax: "key group", Cost: "O(1)", Run: xinfoConsumersCommand},
			{Name: "GROUPS", Arity: 3, Flags: ReadOnly, Keys: secondKey, Group: "stream", Since: "5.0.0",
				Summary: "Shows each group's consumer count, pending count, position and lag.", Syntax: "key", Cost: "O(1)", Run: xinfoGroupsCommand},
			{Name: "HELP", Arity: 2, Flags: Loading | Stale, Group: "stream", Since: "5.0.0",
				Summary: "Lists the subcommands.", Cost: "O(1)", Run: xinfoHelpCommand},
			{Name: "STREAM", Arity: -3, Flags: ReadOnly, Keys: secondKey, Group: "stream", Since: "5.0.0",
				Summary: "Shows a stream's length, ids and outermost entries; FULL adds its entries and groups.",
				Syntax:  "key [FULL [COUNT count]]", Cost: "O(1)", Run: xinfoStreamCommand},
		}},
}

// getStream returns the stream at a key, or ErrNoSuchKey if the key does not exist.
func getStream(tx *Tx, key []byte) (*stream, error) {
	s, ok, err := get[*stream](tx, key)
	if err == nil && !ok {
		err = ErrNoSuchKey
	}
	return s, err
}

func xinfoConsumersCommand(tx *Tx, args [][]byte) (Reply, error) {
	s, err := getStream(tx, args[2])
	if err != nil {
		return nil, err
	}
	group, ok := s.groups.group(args[3])
	if !ok {
		return nil, errNoGroupIn(args[2], args[3])
	}
	var list, b Builder
	n := 0
	for c := range s.groups.consumersOf(group) {
		n++
		list.Map(3)
		list.BulkString("name")
		list.BulkString(c.name)
		list.BulkString("pending")
		list.Int(int64(s.groups.countOwned(c)))
		list.BulkString("idle")
		list.Int(int64(max(0, tx.Now()-c.seen)))
		tx.checkReply(&list)
	}
	b.Array(n)
	b.Append(list.Reply())
	return b.Reply(), nil
}

func xinfoGroupsCommand(tx *Tx, args [][]byte) (Reply, error) {
	s, err := getStream(tx, args[2])
	if err != nil {
		return nil, err
	}
	first := s.firstID()
	var b Builder
	b.Array(s.groups.len())
	for group := range s.groups.all() {
		b.Map(6)
		b.BulkString("name")
		b.BulkString(group.name)
		b.BulkString("consumers")
		b.Int(int64(s.groups.countConsumers(group)))
		b.BulkString("pending")
		b.Int(int64(s.groups.countPending(group)))
		s.writeProgress(&b, group, first)
		tx.checkReply(&b)
	}
	return b.Reply(), nil
}

// writeProgress appends a group's fields last-delivered-id, entries-read and lag to an XINFO reply. first is the
// stream's firstID.
func (s *stream) writeProgress(b *Builder, group streamGroup, first streamID) {
	b.BulkString("last-delivered-id")
	b.streamID(group.last)
	b.BulkString("entries-read")
	b.known(group.read, group.read != unknownRead)
	b.BulkString("lag")
	b.known(s.lag(group, first))
}

func (b *Builder) known(n int64, ok bool) {
	if ok {
		b.Int(n)
	} else {
		b.Nil()
	}
}

func xinfoStreamCommand(tx *Tx, args [][]byte) (Reply, error) {
	s, err := getStream(tx, args[2])
	if err != nil {
		return nil, err
	}
	var b Builder
	if len(args) == 3 {
		b.Map(10)
		s.writeNumbers(&b)
		b.BulkString("groups")
		b.Int(int64(s.groups.len()))
		s.writeEdge(&b, "first-entry", false)
		s.writeEdge(&b, "last-entry", true)
		return b.Reply(), nil
	}
	if !is(args[3], "FULL") || len(args) != 4 && (len(args) != 6 || !is(args[4], "COUNT")) {
		return nil, ErrSubcommandSyntax("XINFO", args[1])
	}
	count := int64(10)
	if len(args) == 6 {
		n, err := intArg(args[5])
		if err != nil {
			return nil, err
		}
		if n >= 0 {
			count = n
		}
	}
	b.Map(9)
	s.writeNumbers(&b)
	b.BulkString("entries")
	b.Append(tx.entriesReply(s.entries(streamID{}, lastStreamID, false), count))
	b.BulkString("groups")
	b.Array(s.groups.len())
	first := s.firstID()
	for group := range s.groups.all() {
		s.writeFullGroup(&b, tx, group, first, count)
	}
	return b.Reply(), nil
}

// writeNumbers appends the seven fields with which XINFO STREAM begins, with or without FULL. Holdfast has no radix
// tree, so radix-tree-keys and radix-tree-nodes are derived from the number of blocks.
func (s *stream) writeNumbers(b *Builder) {
	b.BulkString("length")
	b.Int(int64(s.n))
	b.BulkString("radix-tree-keys")
	b.Int(int64(s.blocks.Len()))
	b.BulkString("radix-tree-nodes")
	b.Int(int64(s.blocks.Len() + 1))
	b.BulkString("last-generated-id")
	b.streamID(s.last)
	b.BulkString("max-deleted-entry-id")
	b.streamID(s.deleted)
	b.BulkString("entries-added")
	b.Int(int64(s.added))
	b.BulkString("recorded-first-entry-id")
	b.streamID(s.firstID())
}

func (s *stream) writeEdge(b *Builder, name string, last bool) {
	b.BulkString(name)
	if e, ok := s.edge(last); ok {
		b.streamEntry(&e)
	} else {
		b.Nil()
	}
}

// writeFullGroup appends a consumer group to the reply of XINFO STREAM FULL, with its consumers. Each list of pending
// entries is limited to count entries, unless count is 0.
func (s *stream) writeFullGroup(b *Builder, tx *Tx, group streamGroup, first streamID, count int64) {
	b.Map(7)
	b.BulkString("name")
	b.BulkString(group.name)
	s.writeProgress(b, group, first)
	b.BulkString("pel-count")
	pending := s.groups.countPending(group)
	b.Int(int64(pending))
	b.BulkString("pending")
	b.Array(atMost(pending, count))
	for p := range limited(s.groups.pendingIn(group, streamID{}), count) {
		b.Array(4)
		b.streamID(p.id)
		b.BulkString(p.consumer.name)
		b.Int(int64(p.delivered))
		b.Int(p.deliveries)
		tx.checkReply(b)
	}
	b.BulkString("consumers")
	b.Array(s.groups.countConsumers(group))
	for c := range s.groups.consumersOf(group) {
		b.Map(4)
		b.BulkString("name")
		b.BulkString(c.name)
		b.BulkString("seen-time")
		b.Int(int64(c.seen))
		b.BulkString("pel-count")
		owned := s.groups.countOwned(c)
		b.Int(int64(owned))
		b.BulkString("pending")
		b.Array(atMost(owned, count))
		for p := range limited(s.groups.ownedBy(c.consumerName, streamID{}), count) {
			b.Array(3)
			b.streamID(p.id)
			b.Int(int64(p.delivered))
			b.Int(p.deliveries)
			tx.checkReply(b)
		}
		tx.checkReply(b)
	}
}

// atMost returns the smaller of n and count. A count of 0 means no limit.
func atMost(n int, count int64) int {
	if count > 0 {
		return int(min(int64(n), count))
	}
	return n
}

func xinfoHelpCommand(tx *Tx, args [][]byte) (Reply, error) {
	if !tx.since(ownHelp) {
		return xinfoHelpV7(), nil
	}
	return helpReply(
		"XINFO <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
		"CONSUMERS <key> <groupname>", "    Shows the pending count and idle time of each consumer in the group.",
		"GROUPS <key>", "    Shows each group's consumer count, pending count, position and lag.",
		"STREAM <key> [FULL [COUNT <count>]", "    Shows the length, ids and outermost entries; FULL adds the entries and groups.",
		"HELP", "    Lists the subcommands."), nil
}
