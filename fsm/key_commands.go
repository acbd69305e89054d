package fsm

var keyCommands = []Command{
	{Name: "COPY", Arity: -3, Flags: Write | DenyOOM | Partial | LongValue, Keys: twoKeys, KeyFlags: "RO access, OW update", use: changesKey | copiesKey, Group: "generic", Since: "6.2.0",
		Summary: "Copies a key's value and TTL to another key.", Syntax: "source destination [DB destination-db] [REPLACE]", Cost: "O(1)", Run: copyCommand},
	{Name: "DEL", Arity: -2, Flags: Write | Partial, Keys: allKeys, KeyFlags: "RM delete", Group: "generic", Since: "1.0.0",
		Summary: "Deletes keys of any type, and returns how many existed.", Syntax: "key [key ...]", Cost: "O(N) for N keys", Run: delCommand},
	{Name: "DUMP", use: measuresKey, Arity: 2, Flags: ReadOnly, Keys: firstKey, Group: "generic", Since: "2.6.0",
		Summary: "Serializes the value at a key for RESTORE.", Syntax: "key",
		Cost: "O(N) for a value of N bytes",
		Run:  dumpCommand},
	{Name: "EXISTS", Arity: -2, Flags: ReadOnly | Fast | NoTouch, Keys: allKeys, KeyFlags: "RO", Group: "generic", Since: "1.0.0",
		Summary: "Counts the keys that exist.", Syntax: "key [key ...]", Cost: "O(N) for N keys", Run: existsCommand},
	{Name: "EXPIRE", Arity: -3, Flags: Write | Fast, Keys: firstKey, use: changesDeadline, Group: "generic", Since: "1.0.0",
		Summary: "Sets a key's TTL in seconds.", Syntax: "key seconds " + expireConditions, Cost: "O(1)",
		Run: expireCommand("expire", 1000, false), Touch: expireTouch("expire", 1000, false)},
	{Name: "EXPIREAT", Arity: -3, Flags: Write | Fast, Keys: firstKey, use: changesDeadline, Group: "generic", Since: "1.2.0",
		Summary: "Sets the Unix time in seconds at which a key expires.", Syntax: "key unix-time-seconds " + expireConditions, Cost: "O(1)",
		Run: expireCommand("expireat", 1000, true), Touch: expireTouch("expireat", 1000, true)},
	{Name: "EXPIRETIME", Arity: 2, Flags: ReadOnly | Fast | NoTouch, Keys: firstKey, KeyFlags: "RO access", Group: "generic", Since: "7.0.0",
		Summary: "Returns the Unix time in seconds at which a key expires.", Syntax: "key", Cost: "O(1)", Run: ttlCommand(1000, true)},
	{Name: "KEYS", Arity: 2, Flags: ReadOnly | Dangerous, Group: "generic", Since: "1.0.0",
		Summary: "Lists the keys that match a pattern.", Syntax: "pattern", Cost: "O(N) for a database with N keys", Run: keysCommand},
	{Name: "MEMORY", Arity: -2, Group: "server", Since: "4.0.0",
		Summary: "Inspects memory use.", Cost: "See each subcommand", Subcommands: []Command{
			{Name: "USAGE", Arity: -3, Flags: ReadOnly | NoTouch | ChecksReply, Keys: secondKey, KeyFlags: "RO", Group: "server", Since: "4.0.0",
				Summary: "Estimates how many bytes a key takes, including its value.", Syntax: "key [SAMPLES count]",
				Cost: "O(N) for N samples", Run: memoryUsageCommand},
		}},
	{Name: "MOVE", Arity: 3, Flags: Write | Fast | LongValue, Keys: firstKey, KeyFlags: "RW access update", use: changesKey | movesKey, Group: "generic", Since: "1.0.0",
		Summary: "Transfers a key with its TTL to a different database, unless the name is taken there.", Syntax: "key db", Cost: "O(1)", Run: moveCommand},
	{Name: "OBJECT", Arity: -2, Group: "generic", Since: "2.2.3",
		Summary: "Inspects the value at a key.", Cost: "See each subcommand", Subcommands: []Command{
			{Name: "ENCODING", Arity: 3, Flags: ReadOnly | Partial | NoTouch | ChecksReply, Keys: secondKey, KeyFlags: "RO", Group: "generic", Since: "2.2.3",
				Summary: "Returns the encoding that Redis would use for the value at a key.", Syntax: "key", Cost: "O(1)", Run: objectEncodingCommand},
			{Name: "FREQ", Arity: 3, Flags: ReadOnly | Partial | NoTouch | ChecksReply, Keys: secondKey, KeyFlags: "RO", Group: "generic", Since: "4.0.0",
				Summary: "Returns a key's access frequency, from 0 to 255. Requires an LFU maxmemory-policy.", Syntax: "key", Cost: "O(1)", Run: objectFreqCommand},
			{Name: "HELP", Arity: 2, Flags: Loading | Stale, Group: "generic", Since: "6.2.0",
				Summary: "Lists the subcommands.", Cost: "O(1)", Run: objectHelpCommand},
			{Name: "IDLETIME", Arity: 3, Flags: ReadOnly | Partial | NoTouch | ChecksReply, Keys: secondKey, KeyFlags: "RO", Group: "generic", Since: "2.2.3",
				Summary: "Returns the seconds since a key was last used. It needs an LRU maxmemory-policy.", Syntax: "key", Cost: "O(1)", Run: objectIdletimeCommand},
			{Name: "REFCOUNT", Arity: 3, Flags: ReadOnly | Partial | NoTouch | ChecksReply, Keys: secondKey, KeyFlags: "RO", Group: "generic", Since: "2.2.3",
				Summary: "Returns the reference count of a value, which is always 1.", Syntax: "key", Cost: "O(1)", Run: objectRefcountCommand},
		}},
	{Name: "PERSIST", Arity: 2, Flags: Write | Fast, Keys: firstKey, use: changesDeadline, Group: "generic", Since: "2.2.0",
		Summary: "Removes a key's TTL.", Syntax: "key", Cost: "O(1)", Run: persistCommand},
	{Name: "PEXPIRE", Arity: -3, Flags: Write | Fast, Keys: firstKey, use: changesDeadline, Group: "generic", Since: "2.6.0",
		Summary: "Sets a key's TTL in milliseconds.", Syntax: "key milliseconds " + expireConditions, Cost: "O(1)",
		Run: expireCommand("pexpire", 1, false), Touch: expireTouch("pexpire", 1, false)},
	{Name: "PEXPIREAT", Arity: -3, Flags: Write | Fast, Keys: firstKey, use: changesDeadline, Group: "generic", Since: "2.6.0",
		Summary: "Sets the Unix time in milliseconds at which a key expires.", Syntax: "key unix-time-milliseconds " + expireConditions, Cost: "O(1)",
		Run: expireCommand("pexpireat", 1, true), Touch: expireTouch("pexpireat", 1, true)},
	{Name: "PEXPIRETIME", Arity: 2, Flags: ReadOnly | Fast | NoTouch, Keys: firstKey, Group: "generic", Since: "7.0.0",
		Summary: "Returns the Unix time in milliseconds at which a key expires.", Syntax: "key", Cost: "O(1)", Run: ttlCommand(1, true)},
	{Name: "PTTL", Arity: 2, Flags: ReadOnly | Fast | NoTouch, Keys: firstKey, Group: "generic", Since: "2.6.0",
		Summary: "Returns a key's TTL in milliseconds.", Syntax: "key", Cost: "O(1)", Run: ttlCommand(1, false)},
	{Name: "RANDOMKEY", Arity: 1, Flags: ReadOnly, Group: "generic", Since: "1.0.0",
		Summary: "Picks one of the database's keys at random, or returns nil if it has none.", Cost: "O(1)", Run: randomkeyCommand},
	{Name: "RENAME", Arity: 3, Flags: Write | Partial | LongValue, Keys: twoKeys, KeyFlags: "RW access delete, OW update", use: changesKey | movesKey, Group: "generic", Since: "1.0.0",
		Summary: "Gives a key a new name, replacing any key that has that name.", Syntax: "key newkey", Cost: "O(1)", Run: renameCommand},
	{Name: "RENAMENX", Arity: 3, Flags: Write | Fast | LongValue, Keys: twoKeys, KeyFlags: "RW access delete, OW insert", use: changesKey | movesKey, Group: "generic", Since: "1.0.0",
		Summary: "Gives a key a new name unless that name is taken, and returns 1 if it did.", Syntax: "key newkey", Cost: "O(1)", Run: renamenxCommand},
	{Name: "RESTORE", Arity: -4, Flags: Write | DenyOOM | Dangerous | Partial | LongValue, Keys: firstKey, KeyFlags: "OW update", use: changesKey | loadsKey, Group: "generic", Since: "2.6.0",
		Summary: "Creates a key from a DUMP payload.", Syntax: "key ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]",
		Cost: "O(N) for a value of N bytes, or O(N*log(N)) if it becomes a tree",
		Run:  restoreCommand, OptionsVersion: payloadVersion},
	{Name: "SCAN", Arity: -2, Flags: ReadOnly | Partial, Group: "generic", Since: "2.8.0",
		Summary: "Reads the next page of a database's keys, and returns it with the cursor to continue from.", Syntax: "cursor [MATCH pattern] [COUNT count] [TYPE type]",
		Cost: "O(1) for each call", Run: scanCommand, OptionsVersion: scanVersion},
	{Name: "SORT", Arity: -2, Flags: Write | DenyOOM | Dangerous | LongValue, Keys: KeySpec{First: 1, Last: 1, Step: 1, Derived: true, Store: true}, KeyFlags: "RO access, RO access, OW update", Group: "generic", Since: "1.0.0",
		Summary: "Orders a collection by its elements, or BY keys named after them, and returns or stores the result.",
		Syntax:  "key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC | DESC] [ALPHA] [STORE destination]",
		Cost:    sortCost, Run: sortCommand},
	{Name: "SORT_RO", Arity: -2, Flags: ReadOnly | Dangerous, Keys: KeySpec{First: 1, Last: 1, Step: 1, Derived: true}, KeyFlags: "RO access, RO access", Group: "generic", Since: "7.0.0",
		Summary: "Behaves as SORT without the option STORE, and so counts as a read.",
		Syntax:  "key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC | DESC] [ALPHA]",
		Cost:    sortCost, Run: sortCommand},
	{Name: "TOUCH", Arity: -2, Flags: ReadOnly | Fast, Keys: allKeys, KeyFlags: "RO", Group: "generic", Since: "3.2.1",
		Summary: "Counts the keys that exist, and marks them as used.", Syntax: "key [key ...]", Cost: "O(N) for N keys", Run: existsCommand},
	{Name: "TTL", Arity: 2, Flags: ReadOnly | Fast | NoTouch, Keys: firstKey, Group: "generic", Since: "1.0.0",
		Summary: "Returns a key's TTL in seconds.", Syntax: "key", Cost: "O(1)", Run: ttlCommand(1000, false)},
	{Name: "TYPE", Arity: 2, Flags: ReadOnly | Fast | NoTouch, Keys: firstKey, KeyFlags: "RO", Group: "generic", Since: "1.0.0",
		Summary: "Tells whether a key holds a string, list, set, zset, hash or stream, or returns none.", Syntax: "key", Cost: "O(1)", Run: typeCommand},
	{Name: "UNLINK", Arity: -2, Flags: Write | Fast, Keys: allKeys, KeyFlags: "RM delete", Group: "generic", Since: "4.0.0",
		Summary: "Deletes keys; their memory is freed in the background.", Syntax: "key [key ...]", Cost: "O(N) for N keys", Run: delCommand},
}

const expireConditions = "[NX | XX | GT | LT]"

const sortCost = "O(N+M*log(M)) for N elements, of which M are sorted"

func delCommand(tx *Tx, args [][]byte) (Reply, error) {
	deleted := 0
	for _, key := range args[1:] {
		tx.m.callOnChange(tx.db, key)
		if tx.delAndNotify(key) {
			deleted++
		}
	}
	return Int(int64(deleted)), nil
}

func existsCommand(tx *Tx, args [][]byte) (Reply, error) {
	there := 0
	for _, key := range args[1:] {
		if tx.exists(key) {
			there++
		}
	}
	return Int(int64(there)), nil
}

func typeCommand(tx *Tx, args [][]byte) (Reply, error) {
	if s := tx.lookup(args[1]); !s.missing() {
		return Status(s.value().kind()), nil
	}
	return Status("none"), nil
}

func renameCommand(tx *Tx, args [][]byte) (Reply, error) {
	s := tx.lookup(args[1])
	if s.missing() {
		return nil, ErrNoSuchKey
	}
	rename(tx, s, args[1], args[2])
	return OK, nil
}

func renamenxCommand(tx *Tx, args [][]byte) (Reply, error) {
	s := tx.lookup(args[1])
	switch {
	case s.missing():
		return nil, ErrNoSuchKey
	case tx.exists(args[2]):
		return Int(0), nil
	}
	rename(tx, s, args[1], args[2])
	return Int(1), nil
}

func rename(tx *Tx, s slot, from, to []byte) {
	if string(from) == string(to) {
		return
	}
	v, deadline := s.value().clone(), s.deadline
	tx.del(from)
	tx.del(to) // as in Redis, the destination counts as a new key even if it existed
	tx.put(to, v, deadline)
	tx.changed(genericEvent, "rename_from", from)
	tx.changed(genericEvent, "rename_to", to)
}

var errSameObject = NewError("ERR", "source and destination objects are the same")

func copyCommand(tx *Tx, args [][]byte) (Reply, error) {
	db, replace := tx.db, false
	for i := 3; i < len(args); i++ {
		switch {
		case is(args[i], "REPLACE"):
			replace = true
		case is(args[i], "DB") && i+1 < len(args):
			i++
			chosen, err := tx.databaseArg(args[i])
			if err != nil {
				return nil, err
			}
			db = chosen
		default:
			return nil, ErrSyntax
		}
	}
	if db == tx.db && string(args[1]) == string(args[2]) {
		return nil, errSameObject
	}
	s := tx.lookup(args[1])
	if s.missing() || !replace && tx.existsIn(db, args[2]) {
		return Int(0), nil
	}
	tx.remove(db, args[2])
	tx.putIn(db, args[2], tx.copyValue(args[1]), s.deadline)
	tx.changedIn(db, genericEvent, "copy_to", args[2])
	return Int(1), nil
}

func moveCommand(tx *Tx, args [][]byte) (Reply, error) {
	db, err := tx.databaseArg(args[2])
	if err != nil {
		return nil, err
	}
	if db == tx.db {
		return nil, errSameObject
	}
	s := tx.lookup(args[1])
	if s.missing() || tx.existsIn(db, args[1]) {
		return Int(0), nil
	}
	v, deadline := s.value().clone(), s.deadline
	tx.del(args[1])
	tx.putIn(db, args[1], v, deadline)
	tx.changed(genericEvent, "move_from", args[1])
	tx.changedIn(db, genericEvent, "move_to", args[1])
	return Int(1), nil
}

func randomkeyCommand(tx *Tx, args [][]byte) (Reply, error) {
	if s := tx.random(); !s.missing() {
		return BulkString(s.key()), nil
	}
	return Nil, nil
}

func objectEncodingCommand(tx *Tx, args [][]byte) (Reply, error) {
	s := tx.lookup(args[2])
	if s.missing() {
		return Nil, nil
	}
	// Determining the encoding scans the value for its longest element, so count that work against a calling script's
	// limit.
	tx.supplement(2 * searchWork * min(elements(s.value()), maxPackedFields))
	name := s.value().encoding(&tx.m.limits)
	if !tx.since(listpackNames) {
		name = encodingV1(s.value(), name)
	}
	return BulkString(name), nil
}

const whenSwitching = " Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust."

func objectFreqCommand(tx *Tx, args [][]byte) (Reply, error) {
	s, r := tx.lookup(args[2]), &tx.m.memory
	switch {
	case s.missing():
		return Nil, nil
	case r.eviction.first != leastFrequent:
		return nil, NewError("ERR", "An LFU maxmemory policy is not selected, access frequency not tracked."+whenSwitching)
	}
	return Int(int64(r.frequency(&s, tx.useTime()))), nil
}

func objectIdletimeCommand(tx *Tx, args [][]byte) (Reply, error) {
	s, r := tx.lookup(args[2]), &tx.m.memory
	switch {
	case s.missing():
		return Nil, nil
	case r.eviction.first == leastFrequent:
		return nil, NewError("ERR", "An LFU maxmemory policy is selected, idle time not tracked."+whenSwitching)
	case r.eviction.first != leastRecent && tx.since(honestIdleTime):
		return nil, NewError("ERR", "An LRU maxmemory policy is not selected, idle time not tracked."+whenSwitching)
	case r.eviction.first != leastRecent:
		return Int(0), nil
	}
	now := tx.useTime()
	return Int(int64(now - min(now, r.usedAt(&s)))), nil
}

func objectRefcountCommand(tx *Tx, args [][]byte) (Reply, error) {
	if !tx.exists(args[2]) {
		return Nil, nil
	}
	return Int(1), nil
}

func objectHelpCommand(tx *Tx, args [][]byte) (Reply, error) {
	if !tx.since(ownHelp) {
		return objectHelpV7(), nil
	}
	idleTimeNeeds := "    Fails without an LRU maxmemory-policy."
	if !tx.since(honestIdleTime) {
		idleTimeNeeds = "    Needs an LRU maxmemory-policy: the LFU ones fail, and the others give 0."
	}
	return helpReply(
		"OBJECT <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
		"ENCODING <key>", "    Names the encoding that Redis would choose on loading the value.", "    Holdfast's own layout in memory may differ.",
		"FREQ <key>", "    Rates how often the key is used, from 0 to 255.", "    Fails without an LFU maxmemory-policy.",
		"IDLETIME <key>", "    Tells for how many seconds the key has gone unused.", idleTimeNeeds,
		"REFCOUNT <key>", "    Returns 1 for any key that exists,", "    and nil for a missing one.",
		"HELP", "    Lists the subcommands."), nil
}
