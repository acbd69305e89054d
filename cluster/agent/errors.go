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

// An attempt at a node fails in one of three ways, and the type of its error says who has to act:
//   - linkError: the connection is lost. The request is sent again, and watch checks the node.
//   - unfitError: the node has shown that the agent cannot use it. watch leaves it.
//   - any other error is a node's refusal or a local failure. It goes to the client that caused it.

// linkError says that a connection has broken, gone silent or not come about. Whether its request ran is unknown.
type linkError struct{ error }

func (e linkError) Unwrap() error { return e.error }

// unfitError is evidence against a node that is alive.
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
)

// decodeError turns an error reply into a typed error. The text is all that tells some replies of released nodes apart.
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

// doubtDenials is for the replies to commands that were sent before, when their user may still have had the permission.
func doubtDenials(replies []fsm.Reply) {
	for i, reply := range replies {
		if errcode.InReply(reply, "NOPERM") {
			replies[i] = fsm.ErrorReply(outbox.ErrUncertain)
		}
	}
}

// dialError tells a failure of this host, which says nothing about the node, from one of the link.
func dialError(err error) error {
	for _, local := range []error{syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM} {
		if errors.Is(err, local) {
			return errNoSlot
		}
	}
	return linkError{err}
}
