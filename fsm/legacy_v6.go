package fsm

import (
	"fmt"
	"math"

	"holdfast/fsm/session"
)

// revokeAllStepV6 runs SESSION REVOKEALL with the option STEP, whose value is the handle to begin at. Before
// VersionSessionJobs, connections send the command in such steps, and agents of earlier releases do so under every
// version. The reply is three words: the number of sessions ended, the value of BEFORE for the following steps, and the
// next handle, which is "-" after the last step.
func (tx *Tx) revokeAllStepV6(f *sessionFilter, args [][]byte) (Reply, error) {
	limit := 1024 // index records of each database
	if !tx.limited {
		limit = math.MaxInt // an Undo needs one step to cover all sessions: see needsJob
	}
	found, next := tx.findNext(f, args, session.Position{Handle: *f.step}, limit)
	if err := tx.revoke(found, nil, args); err != nil {
		return nil, err
	}
	handle := "-"
	if next != nil {
		handle = next.Handle.String()
	}
	return Status(fmt.Sprintf("%d %d %s", len(found), f.before, handle)), nil
}
