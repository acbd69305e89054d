package resp

import (
	"context"
	"slices"
	"time"

	"holdfast/fsm"
	"holdfast/internal/ctxtime"
	"holdfast/internal/errcode"
)

// Keyspace events, the messages of scripts and invalidations arise when a node applies a log entry. A node that replays its
// log after a restart, or lags, applies entries that are long past, and a client that has just come from another node has
// had their messages already. A node therefore catches up before it confirms a subscription or CLIENT TRACKING: it obtains a
// read index, and applies the log up to it. All that was published before the command has then passed, and all that is
// published after the confirmation comes from later entries.
//
// TestRestartShowsNoPast and the observers of TestSim guard this.

// replayingNode is a Node that follows a log.
type replayingNode interface {
	// CatchUp returns when the node has applied every write that was acknowledged before the call, and has reported its
	// events and changes. index is a log index up to which it has reported all events, or 0.
	CatchUp(ctx context.Context) (index uint64, err error)

	// Replays reports whether the node has committed entries left to apply.
	Replays() bool

	// KnowsPast reports whether the node has passed to Server.Receive or Server.Missed every recent message from before its
	// start. It cannot know of those if a majority of the nodes has restarted.
	KnowsPast() bool
}

var (
	errLoading = fsm.NewError("LOADING", "this node is loading its dataset, or waiting for a leader to confirm it")

	// errNodeLoading replaces LOADING for an agent, which after CLUSTERDOWN tries again, here or at another node.
	errNodeLoading = fsm.NewError("CLUSTERDOWN", "the node is loading its dataset; the command did not run")
)

// forAgent returns an error, which may be nil, as an agent should get it.
func forAgent(err error) error {
	if errcode.Has(err, "LOADING") {
		return errNodeLoading
	}
	return err
}

// catchUp calls replayingNode.CatchUp at a node. At an agent it does nothing, because there the node catches up before it
// confirms the agent's subscription.
func (s *Server) catchUp(ctx context.Context) (index uint64, err error) {
	if node, ok := s.node.(replayingNode); ok {
		return node.CatchUp(ctx)
	}
	return 0, nil
}

func (s *Server) knowsPast() bool {
	node, ok := s.node.(replayingNode)
	return !ok || node.KnowsPast()
}

// isLoading reports whether this is a node with Status.Loading.
func (s *Server) isLoading() bool { return s.node != nil && s.node.Membership().Loading }

// awaitLoaded waits until this server is not loading, and fails with LOADING after learnTimeout.
func (s *Server) awaitLoaded(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, learnTimeout)
	defer cancel()
	for pause := time.Millisecond; s.isLoading(); pause = min(2*pause, 100*time.Millisecond) {
		ctxtime.Sleep(ctx, pause)
		if ctx.Err() != nil {
			return errLoading
		}
	}
	return nil
}

// subscribingCommands lists the commands that share one catching up if they follow each other in a pipeline.
var subscribingCommands = map[string]bool{"subscribe": true, "psubscribe": true, "ssubscribe": true}

// catchUpForSubscriber catches up before a connection subscribes to names. A Sentinel client does not wait, because it
// subscribes in order to learn of the next leader.
func (c *conn) catchUpForSubscriber(names []string) error {
	if len(names) == 0 || c.subs.caughtUp || !c.subs.sub.hearsPublishers() || slices.Contains(names, switchMaster) {
		return nil
	}
	_, err := c.server.catchUp(c.ctx)
	c.subs.caughtUp = err == nil && !c.executing
	return err
}

// catchUpForTracking catches up before a connection turns CLIENT TRACKING on. Without a leader, only the mode BCAST waits:
// a client that caches its stale reads must be able to connect then, and is told only of keys that it has read.
func (s *Server) catchUpForTracking(ctx context.Context, options *trackingOptions) error {
	if !options.bcast && s.accounts.mayReadStale() {
		return nil
	}
	_, err := s.catchUp(ctx)
	return err
}

// listenTimeout limits the catching up for an AGENT LISTEN. An agent gives up a stream that is silent for a second longer
// than the interval of its pings.
const listenTimeout = 800 * time.Millisecond

// catchUpForAgent catches up before an AGENT LISTEN that adds clients to a subscription, and returns the result of catchUp.
//
// The clients that the agent already has must not suffer from that. So a LISTEN that resumes waits only at a node that
// replays, since its positions tell which messages are old, and a stream that has been confirmed before does not fail.
func (s *Server) catchUpForAgent(sub *subscriber, m listenRequest) (index uint64, err error) {
	addsClients := func(change agentSubscription) bool {
		onlyWakes := change.kind == toChanges && change.name != "" // a client in XREAD reads the stream again anyway
		return change.refusal == nil && !onlyWakes && change.name != switchMaster && change.clients > s.hub.clientsOf(sub, change.subscription)
	}
	replaying := func() bool { return s.node != nil && s.node.Membership().Replaying }
	if !slices.ContainsFunc(m.changes, addsClients) || m.Resumes && !replaying() {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(sub.sock.ctx, listenTimeout)
	defer cancel()
	index, err = s.catchUp(ctx)
	switch {
	case err == nil, sub.agent && !replaying():
		return index, nil
	case m.Resumes:
		return 0, errMissed // the agent fails over, as from any node that has just started
	}
	return 0, err
}
