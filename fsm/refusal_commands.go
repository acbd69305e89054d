package fsm

var refusalCommands = []Command{
	{Name: "REFUSE", Arity: 1, Flags: Write | Internal | Fast, Group: "server", Since: notInRedis,
		Summary: "Takes the id of a request that a node has refused.", Cost: "O(1)", Run: refuseCommand},
}

// errRefused is the reply to REFUSE, the placeholder that Request.Refusal returns. It reaches a client only if a node
// has refused one copy of the request and a later copy was admitted. It gives no reason, because the reason may quote a
// password and is therefore kept out of the log.
var errRefused = &Error{"TRYAGAIN", "the command was refused for a reason that no longer holds; it did not run", FateRefused}

func refuseCommand(*Tx, [][]byte) (Reply, error) { return nil, errRefused }

// Refusal returns the placeholder that enters the log under the id of a request that a node refuses. If another copy of
// the request has already run, the placeholder gets that copy's reply. Otherwise it gets FateRefused, and no copy can
// run later. It needs VersionAgentRequests.
func (r *Request) Refusal() Request {
	return Request{Calls: []Call{{Args: [][]byte{[]byte("REFUSE")}}}, Behind: r.Behind}
}
