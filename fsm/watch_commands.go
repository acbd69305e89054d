package fsm

import "strconv"

// watchCommands are the internal commands with which a connection replicates its client's WATCH and UNWATCH. Their
// first argument is a number that identifies the client within the incarnation of its node or agent. The commands that
// clients call are in package resp.
var watchCommands = []Command{
	{Name: "UNWATCH", Arity: 2, Flags: Write | Internal, Group: "transactions", Since: "2.2.0",
		Summary: "Clears a client's watched keys.", Syntax: "number", Cost: "O(1)", Run: unwatchCommand},
	{Name: "WATCH", Arity: -3, Flags: Write | Internal, Group: "transactions", Since: "2.2.0",
		Summary: "Watches keys for a client.", Syntax: "number key [key ...]", Cost: "O(N) for N keys", Run: watchCommand},
}

func (tx *Tx) parseClientID(arg []byte) (clientID, error) {
	number, err := strconv.ParseUint(string(arg), 10, 64)
	if err != nil {
		return clientID{}, ErrNotInteger
	}
	return clientID{tx.incarnation, number}, nil
}

func watchCommand(tx *Tx, args [][]byte) (Reply, error) {
	id, err := tx.parseClientID(args[1])
	if err != nil {
		return nil, err
	}
	if tx.since(watchQuotas) && !tx.m.watches.quota.fits(tx.holder, lineBytes(args)+watchedMemory*len(args), tx.m.maxReplies()) {
		return nil, errTooManyWatched
	}
	for _, key := range args[2:] {
		if err := tx.m.watches.add(id, tx.holder, watchedKey{tx.db, string(key)}, tx.exists(key)); err != nil {
			return nil, err
		}
	}
	return OK, nil
}

func unwatchCommand(tx *Tx, args [][]byte) (Reply, error) {
	id, err := tx.parseClientID(args[1])
	if err != nil {
		return nil, err
	}
	tx.m.watches.remove(id)
	return OK, nil
}
