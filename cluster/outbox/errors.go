package outbox

import (
	"fmt"
	"strings"
)

// Error says what happened to a request that gets no reply. The client receives its code and text.
type Error struct{ code, text string }

// NewError returns an error with the code and the text that the client gets.
func NewError(code, text string) *Error { return &Error{code, text} }

func (e *Error) Code() string  { return e.code }
func (e *Error) Error() string { return e.text }

var (
	// ErrNoLeader: the request did not run, and may be sent again.
	ErrNoLeader = NewError("CLUSTERDOWN", "no leader: a majority of the nodes is not reachable; the command did not run")

	// ErrDiskFull: the request did not run. So many disks are full that no majority can store it.
	ErrDiskFull = NewError("CLUSTERDOWN", "too many disks are full: no majority of the nodes has room; the command did not run")

	// ErrUncertain: the request may or may not have run, and may still run later. Only the client
	// knows whether it is safe to send it again.
	ErrUncertain = NewError("UNCERTAIN", "the outcome was not known in time: the command may or may not have been applied")

	// ErrClosed: the program is shutting down, and the request did not run.
	ErrClosed = NewError("CLUSTERDOWN", "this node is shutting down; the command did not run")
)

// asUncertain returns the error for a request that an earlier attempt may have run. It keeps a cause that the user can act on.
func asUncertain(err error) error {
	if err == ErrNoLeader || err == ErrUncertain {
		return ErrUncertain
	}
	return NewError("UNCERTAIN", Cause(err)+": the command may or may not have been applied")
}

// MaxRequestBytes is the size of the largest group of requests. A log entry can have 64 MiB, so there is room for the
// requests of others.
const MaxRequestBytes = 48 << 20

// CheckSize returns an error if a group of requests is too large for a log entry. Then the group must not run.
func CheckSize(bytes int) error {
	if bytes > MaxRequestBytes {
		return NewError("ERR", fmt.Sprintf("request of %d bytes exceeds the %d bytes that one log entry can hold", bytes, MaxRequestBytes))
	}
	return nil
}

// Cause returns the text of an error without what it says about the fate of a command. It is for probes and logs, whose reader has
// sent none.
func Cause(err error) string {
	return fates.Replace(err.Error())
}

var fates = strings.NewReplacer("; the command did not run", "", ": the command may or may not have been applied", "")
