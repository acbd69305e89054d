package resp

import (
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm"
)

// sessionRevokeAllV6 handles SESSION REVOKEALL before fsm.VersionSessionJobs. It sends the command in short steps, so
// that other clients are served between them. It scans the session index repeatedly until a whole scan revokes none,
// because a RENAME may move a session behind the cursor.
func sessionRevokeAllV6(c *conn, args [][]byte) (fsm.Reply, error) {
	const start, end = "0000000000000000", "-"
	var total, inWalk int64
	cursor, options := start, args[2:]
	for {
		step, err := c.revokeStep(args[:2], cursor, options)
		if err != nil && total > 0 {
			return nil, fsm.ErrPartlyRevoked(total, errorReply(err))
		}
		if err != nil {
			return nil, err
		}
		total += step.ended
		inWalk += step.ended
		options = withBefore(options, step.before)
		switch {
		case step.next != end:
			cursor = step.next
		case inWalk > 0:
			cursor, inWalk = start, 0
		default:
			return fsm.Int(total), nil
		}
	}
}

// revokedStep is the keyspace's answer to one step of SESSION REVOKEALL.
type revokedStep struct {
	ended  int64  // number of sessions that the step has revoked
	before int64  // only sessions with a login up to this time are revoked
	next   string // cursor for the next step; "-" at the end of the scan
}

func (c *conn) revokeStep(command [][]byte, cursor string, options [][]byte) (step revokedStep, err error) {
	args := slices.Concat(command, [][]byte{[]byte("STEP"), []byte(cursor)}, options)
	reply, err := changeCluster(c, args)
	if err != nil {
		return step, err
	}
	if reply.IsError() {
		return step, replyError(reply)
	}
	_, err = fmt.Sscan(string(reply[1:]), &step.ended, &step.before, &step.next)
	return step, err
}

// withBefore returns the options of SESSION REVOKEALL with BEFORE set to before. All steps of the command get the time
// that the first step has used, so that a user who logs in later stays logged in.
func withBefore(options [][]byte, before int64) [][]byte {
	fixed := [][]byte{[]byte("BEFORE"), fmt.Append(nil, before)}
	for i := 0; i < len(options); i += 2 {
		if !strings.EqualFold(string(options[i]), "BEFORE") {
			fixed = append(fixed, options[i:i+2]...)
		}
	}
	return fixed
}
