package resp

import (
	"bytes"
	"fmt"
	"math"

	"holdfast/fsm"
)

var lockCommands = []localCommand{
	{Command: fsm.Command{Name: "HOLDLOCKS", Arity: -3, Flags: anytimeFlags | fsm.NoScript,
		Keys: fsm.KeySpec{First: 3, Last: -1, Step: 1}, KeyFlags: "RW update", Group: "connection", Since: "Holdfast",
		Summary: "Keeps the keys whose value is the token from expiring, and deletes them when the connection ends.",
		Syntax:  "token seconds [key ...]", Cost: "O(N) for N keys"}, run: holdLocksCommand, retry: atAgent, early: true},
}

// These limit what a connection keeps for HOLDLOCKS, and what each renewal writes.
const (
	maxHeldLocks     = 64
	maxHeldLockBytes = 64 << 10
)

var (
	errLockSeconds  = fsm.NewError("ERR", "invalid expire time in 'holdlocks' command")
	errTooManyLocks = fsm.NewError("ERR", fmt.Sprintf("a connection can hold at most %d locks, whose names and token have %d bytes", maxHeldLocks, maxHeldLockBytes))
)

// holdLocksCommand handles HOLDLOCKS, whose keys replace those of the connection's last one. It does not look at the
// keys, so a client can send it ahead of the SET that tries to take a lock.
func holdLocksCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	set, err := parseLockSet(args, c.db)
	if err != nil {
		return nil, err
	}
	if len(set.Keys) == 0 {
		c.locks.forget()
		return fsm.OK, nil
	}
	renewal := set.expiration(set.Seconds)
	eval, _ := c.server.table.lookup(renewal) // the table has EVAL
	if err := c.checkACL(eval, renewal); err != nil {
		return nil, err
	}
	c.locks.hold(set, set.period())
	return fsm.OK, nil
}

// parseLockSet copies the arguments of HOLDLOCKS.
func parseLockSet(args [][]byte, db uint8) (*lockSet, error) {
	token, keys := args[1], args[3:]
	seconds, ok := fsm.ParseInt(args[2])
	if !ok || seconds <= 0 || seconds > math.MaxInt32 {
		return nil, errLockSeconds
	}
	size := len(token)
	for _, key := range keys {
		size += len(key)
	}
	if len(keys) > maxHeldLocks || size > maxHeldLockBytes {
		return nil, errTooManyLocks
	}
	set := &lockSet{DB: db, Token: bytes.Clone(token), Seconds: seconds}
	for _, key := range keys {
		set.Keys = append(set.Keys, bytes.Clone(key))
	}
	return set, nil
}
