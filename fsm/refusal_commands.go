package fsm

var refusalCommands = []Command{
	{Name: "REFUSE", Arity: 1, Flags: Write | Internal | Fast, Group: "server", Since: notInRedis,
		Summary: "Takes the id of a request that a node has refused.", Cost: "O(1)", Run: refuseCommand},
}

// errRefused reaches a client only if one copy of its request was refused, and a later one was not. The log does not hold the
// reason, which may quote a password.
var errRefused = &Error{"TRYAGAIN", "the command was refused for a reason that no longer holds; it did not run", FateRefused}

func refuseCommand(*Tx, [][]byte) (Reply, error) { return nil, errRefused }

// Refusal returns what enters the log under the id of a request that a node refuses. If another copy of the request has run, it gets
// the reply of that. Otherwise it gets FateRefused, and no copy can run later. It needs VersionAgentRequests.
func (r *Request) Refusal() Request {
	return Request{Calls: []Call{{Args: [][]byte{[]byte("REFUSE")}}}, Behind: r.Behind}
}
