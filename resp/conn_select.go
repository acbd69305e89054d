package resp

import (
	"math"

	"holdfast/fsm"
)

func selectCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	db, err := selectArg(args[1])
	if err != nil {
		return nil, err
	}
	c.db = db
	return fsm.OK, nil
}

// selectArg parses the number of a database.
func selectArg(arg []byte) (uint8, error) {
	db, ok := fsm.ParseInt(arg)
	switch {
	case !ok:
		return 0, fsm.ErrNotInteger
	case db < math.MinInt32 || db > math.MaxInt32:
		return 0, fsm.NewError("ERR", "value is out of range, value must between -2147483648 and 2147483647")
	case db < 0 || db >= fsm.Databases:
		return 0, fsm.ErrDBIndex
	}
	return uint8(db), nil
}
