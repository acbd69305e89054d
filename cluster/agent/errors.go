package agent

import (
	"errors"
	"strings"
	"syscall"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/outbox"
	"holdfast/cluster/respconn"
	"holdfast/fsm"
	"holdfast/internal/errcode"
)

// A request to a node fails in one of three ways, and the type of the error decides who acts:
//
//   - linkError: the connection is lost. The request is sent again, and monitorNode checks the node's health.
//   - unfitError: the node has shown that the agent cannot use it. monitorNode fails over to another node.
//   - Any other error is a node's refusal or a local failure, and goes to the client that caused it.

// linkError means that a connection has broken, timed out or could not be established. Whether its request ran is
// unknown.
type linkError struct{ error }

func (e linkError) Unwrap() error { return e.error }

// unfitError means that a node is alive but unusable, for example because it belongs to another cluster.
type unfitError struct{ error }

func (e unfitError) Unwrap() error { return e.error }

func isBroken(err error) bool { return errors.As(err, new(linkError)) }

func isUnfit(err error) bool { return errors.As(err, new(unfitError)) }

// isRefusal reports whether a node has refused a user or its password.
func isRefusal(err error) bool { return !isBroken(err) && errcode.Has(err, "NOAUTH", "WRONGPASS") }

var (
	errSilent    = errors.New("it did not answer in time")
	errSlowLogin = errors.New("AUTH timed out: the node may be throttling failed logins")

	errNoMember    = unfitError{errors.New("it is not a member of a cluster yet")}
	errNotHoldfast = unfitError{errors.New("a plain Redis, a Sentinel port, or a Holdfast node too old for agents: " +
		"list the client ports of Holdfast nodes in --nodes, or connect the application to a plain Redis without an agent")}
	errLacksMessages = unfitError{errors.New("it lacks messages that subscribers have missed")}

	errMaxClients = outbox.NewError("ERR", "max number of clients reached")
	errWrongPass  = outbox.NewError("WRONGPASS", "invalid username-password pair or user is disabled.")
	errTooLong    = outbox.NewError("ERR", "the command exceeds the client-query-buffer-limit of the agent's node")

	errNoNode   = outbox.NewError("CLUSTERDOWN", "the agent cannot reach a node; the command did not run")
	errNodeFull = outbox.NewError("CLUSTERDOWN", "the agent's node has reached maxclients; the command did not run")
	errNoAnswer = outbox.NewError("CLUSTERDOWN", "the agent's node did not answer within --commit-timeout; the command did not run")
	errNoSlot   = outbox.NewError("CLUSTERDOWN", "the agent has no file descriptor left for its node; the command did not run")

	// errLargeRead replaces errNoAnswer for a read whose size is the likely cause. Its node keeps the record of the sessions
	// that it has reached, so the next attempt has less to do.
	errLargeRead = outbox.NewError("TRYAGAIN", "a read of so many keys took longer than the agent's --commit-timeout; repeat it, or ask for fewer at a time")
)

// decodeError turns an error reply into a typed error, which is the sentinel value if there is one. It compares the
// replies' texts, because some errors that existing releases send have the same code.
func decodeError(reply fsm.Reply) error {
	code, text := respconn.Refusal(reply)
	if code == "ERR" && strings.HasPrefix(text, "unknown command") {
		return errNotHoldfast
	}
	for _, known := range []*outbox.Error{outbox.ErrNoLeader, outbox.ErrDiskFull, base.ErrDirectoryGone, errMaxClients} {
		if known.Code() == code && known.Error() == text {
			return known
		}
	}
	return outbox.NewError(code, text)
}

// denialsToUncertain replaces NOPERM with UNCERTAIN in the replies to resent commands, because an earlier attempt may
// have run while the user still had the permission.
func denialsToUncertain(replies []fsm.Reply) {
	for i, reply := range replies {
		if errcode.InReply(reply, "NOPERM") {
			replies[i] = fsm.ErrorReply(outbox.ErrUncertain)
		}
	}
}

// dialError returns errNoSlot if a dial failed for lack of local resources, which says nothing about the node, and
// otherwise a linkError.
func dialError(err error) error {
	for _, local := range []error{syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM} {
		if errors.Is(err, local) {
			return errNoSlot
		}
	}
	return linkError{err}
}
