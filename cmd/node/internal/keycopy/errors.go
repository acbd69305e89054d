package keycopy

import (
	"errors"
	"strings"

	"github.com/gomodule/redigo/redis"

	"holdfast/cmd/node/internal/retry"
)

type stopError struct{ error }

func (e stopError) Unwrap() error { return e.error }

// Stop wraps an error so that the running Copier method returns it at once instead of retrying. Unlike an error wrapped
// by retry.Final, it does not claim to be permanent: the caller may succeed by starting over.
func Stop(err error) error { return stopError{err} }

// errChanged means that an attempt must be repeated, usually because a key changed while it was being copied. The
// Copier retries the unfinished keys of the batch, the first few times without delay.
var errChanged = errors.New("a key was replaced, or its temporary copy evicted, while it was copied")

// errAborted is stored in call.refusal if EXEC did not run a transaction because a watched key had changed.
var errAborted = errors.New("the transaction was aborted")

// Code returns the error code (the first word) of the Redis error reply that err wraps, or "" if it wraps none. For
// EXECABORT with a stated cause, it returns the code of the cause.
func Code(err error) string {
	reply, _ := errors.AsType[redis.Error](err)
	code, _, _ := strings.Cut(strings.TrimPrefix(string(reply), "EXECABORT Transaction discarded because of: "), " ")
	return code
}

// IsDenied reports whether err is a server's definite refusal of a command, for example because the command is unknown
// or the user may not run it. It returns false for network errors and for the replies of a server that is temporarily
// unavailable, since these do not show whether the command is allowed.
func IsDenied(err error) bool {
	reply, replied := errors.AsType[redis.Error](err)
	return replied && !isTemporary(reply)
}

// isTemporary reports whether an error reply describes a transient state of the server, rather than a problem with the
// command.
func isTemporary(reply redis.Error) bool {
	switch Code(reply) {
	case "CLUSTERDOWN", "UNCERTAIN", "LOADING", "TRYAGAIN", "BUSY", "MASTERDOWN", "READONLY", "NOREPLICAS":
		return true
	}
	return strings.HasPrefix(string(reply), "ERR max number of clients")
}

// severity returns nil if an error reply affects only its own command. If the reply must abort the whole pipeline,
// severity returns it as an error, which is marked as final if retrying cannot help.
func severity(refusal redis.Error) error {
	switch code := Code(refusal); {
	case isTemporary(refusal), code == "MOVED", code == "ASK":
		return refusal
	case code == "OOM", code == "NOAUTH", code == "MISCONF", code == "DENIED":
		return retry.Final(refusal)
	}
	return nil
}

func refusedWith(refusal error, prefix string) bool {
	return refusal != nil && strings.HasPrefix(refusal.Error(), prefix)
}
