package resp

import (
	"fmt"
	"strings"

	"holdfast/fsm"
)

// sessionRevokeAll ends the sessions in short steps, so that other clients are served between them. It walks the index
// until a whole walk ends none, because a RENAME may move a session behind the cursor.
func sessionRevokeAll(c *conn, args [][]byte) (fsm.Reply, error) {
	const start = "0000000000000000"
	var total, walk int64
	next, options := start, args[2:]
	for {
		step := append([][]byte{args[0], args[1], []byte("STEP"), []byte(next)}, options...)
		request := fsm.Request{Calls: []fsm.Call{{Args: step}}}
		if !c.user.Unrestricted() {
			request.User = c.user.Name
		}
		reply, err := c.writeRequest(request)
		if err != nil {
			reply = errorReply(err)
		}
		var ended, before int64
		if reply.IsError() && total > 0 {
			return nil, fsm.NewError("UNCERTAIN", fmt.Sprintf("%d sessions were revoked and others may remain; run the command again: %s", total, strings.TrimSpace(string(reply[1:]))))
		} else if _, err := fmt.Sscan(string(reply[1:]), &ended, &before, &next); reply.IsError() || err != nil {
			return reply, nil
		}
		total, walk, options = total+ended, walk+ended, withBefore(options, before)
		if next == "-" && walk == 0 {
			return fsm.Int(total), nil
		} else if next == "-" {
			next, walk = start, 0
		}
	}
}

// withBefore fixes the time of the first step for all others: whoever logs in later stays logged in.
func withBefore(options [][]byte, before int64) [][]byte {
	fixed := [][]byte{[]byte("BEFORE"), fmt.Append(nil, before)}
	for i := 0; i < len(options); i += 2 {
		if !strings.EqualFold(string(options[i]), "BEFORE") {
			fixed = append(fixed, options[i:i+2]...)
		}
	}
	return fixed
}
