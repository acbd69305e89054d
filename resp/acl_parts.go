package resp

import "holdfast/fsm"

// These ACL rules grant an application the harmless part of an administrative command. Like fsm.ConfiningRule, they have the
// syntax with which Redis allows a command for one first argument, so Redis and earlier releases load them, and refuse the
// whole command. They name INFO, because that syntax does not apply to a command with subcommands.
const (
	OwnClientsRule = "+info|own-clients" // grants a CLIENT LIST that shows only the connections of the same ACL user
	ParametersRule = "+info|parameters"  // grants a CONFIG GET that matches no secret parameter
)

// allowsInPart reports whether OwnClientsRule or ParametersRule lets a user run a command line.
func allowsInPart(user *fsm.User, r *row, args [][]byte) bool {
	switch r.full {
	case "client|list":
		return user.AllowsPart(OwnClientsRule, &r.Command, args)
	case "config|get":
		return user.AllowsPart(ParametersRule, &r.Command, args) && !readsPassword(args)
	}
	return false
}

// listedUser returns the name of the ACL user to whose connections this connection's CLIENT LIST is limited, or "" if it may
// see all.
func (c *conn) listedUser() string {
	r := c.server.table.byFullName([]byte("client|list"))
	at := fsm.Place{DB: int(c.db), Databases: int(c.server.settings.Load().databases)}
	if c.login.user.CheckIn(at, &r.Command, clientListLine) == nil {
		return ""
	}
	return c.login.user.Name
}

var clientListLine = [][]byte{[]byte("CLIENT"), []byte("LIST")}
