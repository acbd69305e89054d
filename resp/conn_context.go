package resp

import "holdfast/fsm"

// A command line gets its context in this file, whether a client has sent it or this package has made it up, as it does
// the polls of a large revoke. A node checks an agent's call against the ACL rules for that call's database, so a call that
// fell back to database 0 would be refused to a user who is limited to another. TestCallsNameTheirDatabase therefore
// allows no other fsm.Call without a database.

// callOf returns a command line as a call of this connection, with its database and its CLIENT NO-TOUCH.
func (c *conn) callOf(args [][]byte) fsm.Call {
	return fsm.Call{DB: c.db, Args: args, NoTouch: c.profile.info.noTouch || c.listing.isJob}
}

// insteadOf returns a command line as a call that is made on behalf of another, in the same context.
func insteadOf(call fsm.Call, args [][]byte) fsm.Call {
	return fsm.Call{DB: call.DB, Args: args, NoTouch: call.NoTouch}
}

// serverCall returns a command line as a call that belongs to no connection, or outlives it. The command must not depend
// on a database.
func serverCall(args [][]byte) fsm.Call { return fsm.Call{Args: args} }

// requestOf returns the request that consists of the given calls, which is a transaction if there are several.
func requestOf(calls ...fsm.Call) fsm.Request {
	return fsm.Request{Calls: calls, Multi: len(calls) > 1}
}
