package outbox

import (
	"fmt"
	"strings"
)

// Error tells a client what happened to a request that got no reply. It is sent as a Redis error with its code and
// text.
type Error struct{ code, text string }

// NewError returns an Error with a Redis error code, such as CLUSTERDOWN, and the text that follows the code.
func NewError(code, text string) *Error { return &Error{code, text} }

func (e *Error) Code() string  { return e.code }
func (e *Error) Error() string { return e.text }

var (
	// ErrNoLeader means that no leader was reached in time. The request did not run, and may be sent again.
	ErrNoLeader = NewError("CLUSTERDOWN", "no leader: a majority of the nodes is not reachable; the command did not run")

	// ErrDiskFull means that so many disks are full that no majority can store the request. It did not run.
	ErrDiskFull = NewError("CLUSTERDOWN", "too many disks are full: no majority of the nodes has room; the command did not run")

	// ErrUncertain means that the request may or may not have run, and may still run later. Only the client knows
	// whether it is safe to send it again.
	ErrUncertain = NewError("UNCERTAIN", "the outcome was not known in time: the command may or may not have been applied")

	// ErrNoRoom means that the request would pop elements, and has had to wait for the delivery of other replies for
	// some seconds: see rules 7 and 8 of Outbox. The request did not run.
	ErrNoRoom = NewError("TRYAGAIN", "too many popped elements await their delivery to other clients; the command did not run")

	// ErrClosed means that the process is shutting down. The request did not run.
	ErrClosed = NewError("CLUSTERDOWN", "this node is shutting down; the command did not run")
)

// asUncertain converts err to an UNCERTAIN error, for a request that an earlier attempt may have run. It keeps the text
// of a cause that the user can act on.
func asUncertain(err error) error {
	if err == ErrNoLeader || err == ErrUncertain {
		return ErrUncertain
	}
	return NewError("UNCERTAIN", Cause(err)+": the command may or may not have been applied")
}

// MaxRequestBytes is the maximum encoded size of a group of requests. A log entry can hold 64 MiB, which leaves room
// for the requests of other clients.
const MaxRequestBytes = 48 << 20

// CheckSize returns an error if a group of requests of this encoded size is too large for a log entry. Such a group
// must not run.
func CheckSize(bytes int) error {
	if bytes > MaxRequestBytes {
		return NewError("ERR", fmt.Sprintf("request of %d bytes exceeds the %d bytes that one log entry can hold", bytes, MaxRequestBytes))
	}
	return nil
}

// Cause returns the text of err without the suffix that states a command's outcome, such as "; the command did not
// run". It is for health checks and logs, whose reader has sent no command.
func Cause(err error) string {
	return outcomeSuffixes.Replace(err.Error())
}

var outcomeSuffixes = strings.NewReplacer("; the command did not run", "", ": the command may or may not have been applied", "")
