package resp

import (
	"context"
	"io"
	"time"
)

// block charges a user's quota for the bytes that a blocking command holds, until unblock. It returns false if the
// quota has no room for them.
func (in *input) block(user string, bytes int64) bool {
	bytes = max(bytes, in.reserved)
	if !in.env.heldQuota.take(user, bytes, in.env.limits().InflightBytes/2) {
		return false
	}
	in.blockedBytes, in.blockedUser = bytes, user
	return true
}

func (in *input) unblock() {
	in.env.heldQuota.give(in.blockedUser, in.blockedBytes)
	in.blockedBytes = 0
}

// watchForEnd calls end when a blocked client has to stop waiting. The cause is io.EOF if the client has closed only
// its sending side, errGone if it can no longer receive replies either, and errStopping if the server stops. Input that
// arrives meanwhile is kept by readAhead. The caller must call stop before it uses the connection again.
func (in *input) watchForEnd(end context.CancelCauseFunc) (stop func()) {
	// Reset the deadlock detector, which does not treat a client as deadlocked once it has seen that client read
	// replies. A blocked client must not keep that exemption, or it could send without end.
	in.ahead.deadlock = deadlockDetector{}
	stopReading := in.ahead.start(never, func(err error) {
		if isEndOfInput(err) && !in.sock.isBroken() {
			end(io.EOF)
			return
		}
		end(errGone)
	})
	stopWatching := context.AfterFunc(in.env.draining, func() {
		time.AfterFunc(lastCommandWait, func() { end(errStopping) })
	})
	return func() {
		stopWatching()
		stopReading()
	}
}
