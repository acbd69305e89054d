package fsm

var serverCommands = []Command{
	// With this internal CONFIG, a connection replicates settings that it has validated. The CONFIG that clients call
	// is in package resp.
	{Name: "CONFIG", Arity: -4, Flags: Write | Admin | Internal, Group: "server", Since: "2.0.0",
		Summary: "Stores settings of the cluster.", Syntax: "SET parameter value [parameter value ...] | REPLACE parameter old value",
		Cost: "O(N) for N settings", Run: configCommand, OptionsVersion: configVersion},
	{Name: "DBSIZE", Arity: 1, Flags: ReadOnly | Fast, Group: "server", Since: "1.0.0",
		Summary: "Counts the keys of a database.", Cost: "O(1)", Run: dbsizeCommand},
	{Name: "FLUSHALL", Arity: -1, Flags: Write | Dangerous, Group: "server", Since: "1.0.0",
		Summary: "Empties every database.", Syntax: "[ASYNC | SYNC]", Cost: "O(1)", Run: flushallCommand},
	{Name: "FLUSHDB", Arity: -1, Flags: Write | Dangerous, Group: "server", Since: "1.0.0",
		Summary: "Empties the selected database.", Syntax: "[ASYNC | SYNC]", Cost: "O(1)", Run: flushdbCommand},
	{Name: "USED", Arity: 2, Flags: Write | Internal, Group: "server", Since: notInRedis, Version: Version2,
		Summary: "Records accesses to keys that a node has read.", Syntax: "hashes", Cost: "O(N) for N keys", Run: usedCommand},
	{Name: "SWAPDB", Arity: 3, Flags: Write | Fast | Dangerous | LongValue, Group: "server", Since: "4.0.0",
		Summary: "Exchanges the contents of two databases atomically, for all clients.", Syntax: "index1 index2", Cost: "O(1)", Run: swapdbCommand},
}

// configCommand handles the internal CONFIG, which stores settings. CONFIG REPLACE is a compare-and-set: it replies
// with a null, and stores nothing, unless the setting still has the old value. An empty old value also matches a
// setting that was never stored.
func configCommand(tx *Tx, args [][]byte) (Reply, error) {
	switch {
	case is(args[1], "SET") && len(args)%2 == 0:
		return storeSettings(tx, args[2:])
	case !is(args[1], "REPLACE") || len(args) != 5 || !tx.since(VersionConfigReplace):
		return nil, ErrSyntax
	}
	name, old, value := args[2], args[3], args[4]
	if stored, _ := tx.m.settings.get(string(name)); stored != string(old) {
		return Nil, nil
	}
	return storeSettings(tx, [][]byte{name, value})
}

// storeSettings stores settings that are given as alternating names and values: all of them, or none if one is invalid.
func storeSettings(tx *Tx, pairs [][]byte) (Reply, error) {
	for i := 0; i < len(pairs); i += 2 {
		if is(pairs[i], "DATABASES") && tx.since(VersionDatabases) {
			if err := tx.m.checkDatabases(pairs[i+1]); err != nil {
				return nil, err
			}
		}
	}
	for i := 0; i < len(pairs); i += 2 {
		tx.set(string(pairs[i]), string(pairs[i+1]))
	}
	tx.m.resize(tx.m.wantedDatabases())
	return OK, nil
}

func dbsizeCommand(tx *Tx, args [][]byte) (Reply, error) { return Int(int64(tx.size())), nil }

// checkFlush validates the arguments of FLUSHDB and FLUSHALL. ASYNC and SYNC are accepted but make no difference,
// because the garbage collector frees the memory.
func checkFlush(args [][]byte) error {
	if len(args) > 2 || len(args) == 2 && !is(args[1], "ASYNC") && !is(args[1], "SYNC") {
		return ErrSyntax
	}
	return nil
}

func flushdbCommand(tx *Tx, args [][]byte) (Reply, error) {
	if err := checkFlush(args); err != nil {
		return nil, err
	}
	tx.flush(tx.db)
	return OK, nil
}

func flushallCommand(tx *Tx, args [][]byte) (Reply, error) {
	if err := checkFlush(args); err != nil {
		return nil, err
	}
	for db := range tx.m.dbs {
		tx.flush(db)
	}
	return OK, nil
}

func swapdbCommand(tx *Tx, args [][]byte) (Reply, error) {
	var dbs [2]int64
	for i, which := range []string{"first", "second"} {
		n, err := int32Arg(args[1+i])
		if err != nil {
			return nil, NewError("ERR", "invalid "+which+" DB index")
		}
		dbs[i] = n
	}
	for _, n := range dbs {
		if n < 0 || n >= int64(len(tx.m.dbs)) {
			return nil, ErrDBIndex
		}
	}
	tx.swap(int(dbs[0]), int(dbs[1]))
	tx.m.sessions.history.SwapDatabases(int(dbs[0]), int(dbs[1]), tx.m.rollback.add)
	return OK, nil
}
