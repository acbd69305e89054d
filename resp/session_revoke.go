package resp

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"holdfast/fsm"
)

// jobPollInterval is how long a connection waits between two questions for the result of a large revoke. Each question
// is a log entry.
const jobPollInterval = 20 * time.Millisecond

// sessionRevokeAll handles SESSION REVOKEALL, which the keyspace runs as a job if there are many sessions.
func sessionRevokeAll(c *conn, args [][]byte) (fsm.Reply, error) {
	if !c.hasSessionJobs() {
		return sessionRevokeAllV6(c, args)
	}
	args, _ = fsm.AllowJob(args)
	reply, err := changeCluster(c, args)
	if err != nil {
		return nil, err
	}
	c.auditing.committed = reply
	return awaitJob(c.ctx, args, reply, func(poll [][]byte) (fsm.Reply, error) { return changeCluster(c, poll) }), nil
}

// authorOf returns the fsm.Request.Author for a request of the given commands, or "" if they only read. An agent leaves
// that to its node, which does not trust it.
func (l *login) authorOf(rows ...*row) string {
	node, isNode := l.accounts.role.(*nodeRole)
	mayWrite := func(r *row) bool { return r.Flags&fsm.ReadOnly == 0 }
	if !isNode || !slices.ContainsFunc(rows, mayWrite) || node.clusterVersion(l.store) < fsm.VersionSessionHistory {
		return ""
	}
	return l.user.Name
}

// hasSessionJobs reports whether the cluster version is known to be at least fsm.VersionSessionJobs.
func (c *conn) hasSessionJobs() bool {
	return c.server.role.clusterVersion(c.login.store) >= fsm.VersionSessionJobs
}

// allowJob returns the line in which a command joins a batch, and whether that lets it run as a job. Only SESSION
// REVOKE does.
func (c *conn) allowJob(r *row, args [][]byte) (_ [][]byte, ok bool) {
	if r.full != "session|revoke" || !c.hasSessionJobs() {
		return args, false
	}
	return fsm.AllowJob(args)
}

// awaitJobs waits for the jobs that the next unanswered commands of the batch have started, and replaces their replies
// with the final ones.
func (b *batch) awaitJobs(ctx context.Context, replies []fsm.Reply, write func(fsm.Request) (fsm.Reply, error)) {
	for i := range replies {
		revoke, user := b.calls[b.replied+i], b.group[b.replied+i].User
		replies[i] = awaitJob(ctx, revoke.Args, replies[i], func(poll [][]byte) (fsm.Reply, error) {
			return write(fsm.Request{Calls: []fsm.Call{insteadOf(revoke, poll)}, User: user})
		})
	}
}

// awaitJob returns the final reply to a revoke, given its command line and first reply. While the revoke runs as a job,
// awaitJob has send ask for the result. The job does not depend on that, and continues if the client disconnects.
func awaitJob(ctx context.Context, args [][]byte, reply fsm.Reply, send func(poll [][]byte) (fsm.Reply, error)) fsm.Reply {
	for {
		poll, final := fsm.PollJob(args, reply)
		if poll == nil {
			return final
		}
		select {
		case <-time.After(jobPollInterval):
		case <-ctx.Done():
		}
		var err error
		reply, err = send(poll)
		if err != nil {
			reply = errorReply(err)
		}
		if reply.IsError() { // a code such as CLUSTERDOWN or NOPERM would wrongly say that the revoke did not run
			return errorReply(fsm.NewError("UNCERTAIN",
				fmt.Sprintf("the revoke has begun, but its end was not seen; run the command again: %s", bytes.TrimSpace(reply[1:]))))
		}
	}
}
