package resp

import (
	"math"
	"strconv"

	"holdfast/fsm"
)

func selectCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	// During EXEC, the known number of databases must not change, because the transaction's keyspace commands were
	// assigned their databases under that number.
	if !c.executing {
		if err := c.learnDatabases(askedDatabase(args[1])); err != nil {
			return nil, err
		}
	}
	db, err := selectArg(args[1], c.databases)
	if err != nil {
		return nil, err
	}
	c.db = db
	return fsm.OK, nil
}

// selectArg parses the argument of SELECT, given the number of databases.
func selectArg(arg []byte, databases int64) (uint8, error) {
	db, ok := fsm.ParseInt(arg)
	switch {
	case !ok:
		return 0, fsm.ErrNotInteger
	case db < math.MinInt32 || db > math.MaxInt32:
		return 0, fsm.NewError("ERR", "value is out of range, value must between -2147483648 and 2147483647")
	case db < 0 || db >= databases:
		return 0, fsm.ErrDBIndex
	}
	return uint8(db), nil
}

// askedDatabase returns the database that an argument of SELECT names, or 0 if the argument is invalid in every
// cluster.
func askedDatabase(arg []byte) uint8 {
	db, _ := selectArg(arg, fsm.MaxDatabases)
	return db
}

// learnDatabases updates c.databases, the known number of databases, so that it is accurate for the wanted databases,
// which must be in ascending order. An agent or a lagging node learns only after a while that the setting "databases"
// was raised, so the keyspace is asked about any database that would be refused.
func (c *conn) learnDatabases(wanted ...uint8) error {
	c.databases = c.server.settings.Load().databases
	for _, db := range wanted {
		if int64(db) < c.databases {
			continue
		}
		c.awaitDatabase(db)
		reply, err := c.server.role.trySelect(c, [][]byte{[]byte("SELECT"), strconv.AppendUint(nil, uint64(db), 10)})
		if err != nil || reply.IsError() { // an error reply may also mean that a node of an earlier release refuses the agent's SELECT
			return err
		}
		c.databases = int64(db) + 1
	}
	return nil
}
