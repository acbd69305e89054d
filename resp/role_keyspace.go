package resp

import (
	"context"
	"errors"
	"strings"

	"holdfast/cluster/status"
	"holdfast/fsm"
)

// keyspaceRole is what commands need of the keyspace beyond a Store.
type keyspaceRole interface {
	// boundsWaits reports whether the Store enforces deadlines on its calls itself, as at a node. Otherwise conn.waits
	// enforces them.
	boundsWaits() bool

	// partBytes returns the size of the parts in which a large transaction is replicated: see writeStaged.
	partBytes() int

	// trySelect returns the reply of the up-to-date keyspace to a SELECT, which shows whether the database exists.
	trySelect(c *conn, args [][]byte) (fsm.Reply, error)

	// publish broadcasts the messages of the first calls, which are PUBLISH and SPUBLISH commands, to all nodes. It
	// returns the replies to the calls that it has run, at least one. An agent sends the messages through the given
	// Store, which is that of the publishing client. Messages are not written to the log. As in Redis, a message
	// reaches only clients that are subscribed when it is sent.
	publish(ctx context.Context, as Store, calls []fsm.Call) ([]fsm.Reply, error)

	// countReceivers returns the encoded fsm.Receivers of some channels in the whole cluster. An agent asks through
	// the given Store.
	countReceivers(ctx context.Context, as Store, channels fsm.Receivers) ([]byte, error)

	// awaitChanges returns nil once the server has been notified of the changed keys of every write that it has a reply
	// to. At an agent, the notifications come through upstream.
	awaitChanges(ctx context.Context, upstream Upstream) error

	// dump answers SYNC, or PSYNC if position is set: see replication_commands.go.
	dump(c *conn, position bool) error

	// CheckBlocking and the methods below it are documented at the interface Node, which provides them at a node. An
	// agent has substitutes for them.
	CheckBlocking() error
	ScriptWrites(args [][]byte) bool
	TrackChanges(on bool)
	Committed(ctx context.Context) uint64
	Save(ctx context.Context) error
}

func (*nodeRole) boundsWaits() bool { return true }

func (*nodeRole) partBytes() int { return partBytes }

func (r *nodeRole) clusterVersion(Store) fsm.Version {
	if r.isLatest.Load() {
		return fsm.LatestVersion
	}
	version := r.Membership().Version
	r.isLatest.Store(version == fsm.LatestVersion)
	return version
}

func (*nodeRole) trySelect(c *conn, args [][]byte) (fsm.Reply, error) {
	replies, err := c.login.store.Read(c.ctx, []fsm.Call{serverCall(args)}, c.server.cfg.GroupBytes)
	if err != nil {
		return nil, err
	}
	return replies[0], nil
}

func (r *nodeRole) publish(ctx context.Context, _ Store, calls []fsm.Call) ([]fsm.Reply, error) {
	messages := make([][]byte, len(calls))
	for i, call := range calls {
		kind := askPublish
		if strings.EqualFold(string(call.Args[0]), "spublish") {
			kind = askPublishShard
		}
		messages[i] = encodeQuestion(kind, call.Args[1], call.Args[2])
	}
	answers, err := r.BroadcastEach(ctx, status.Position{}, messages)
	if err != nil {
		return nil, err
	}
	replies := make([]fsm.Reply, len(calls))
	for i := range replies {
		replies[i] = fsm.Int(receivers(answers[i]))
	}
	return replies, nil
}

func (r *nodeRole) awaitChanges(ctx context.Context, _ Upstream) error {
	ctx, cancel := context.WithTimeout(ctx, changesTimeout)
	defer cancel()
	return r.AwaitChanged(ctx)
}

func (*agentRole) boundsWaits() bool { return false }

// partBytes limits the parts of a large transaction so that each fits into a message to the node.
func (r *agentRole) partBytes() int { return min(partBytes, int(r.server.settings.Load().queryBuffer)) }

func (*agentRole) clusterVersion(store Store) fsm.Version { return store.Status().Version }

func (r *agentRole) trySelect(c *conn, args [][]byte) (fsm.Reply, error) {
	return r.server.table.rows["SELECT"].callNode(c, args)
}

func (*agentRole) publish(ctx context.Context, as Store, calls []fsm.Call) ([]fsm.Reply, error) {
	return as.(Upstream).Publish(ctx, calls)
}

// awaitChanges repeats the agent's subscription to changed keys, because the node confirms it only after it has sent
// the pending changes: see agentListen.
func (*agentRole) awaitChanges(ctx context.Context, upstream Upstream) error {
	ctx, cancel := context.WithTimeout(ctx, 2*changesTimeout)
	defer cancel()
	return upstream.Subscribe(ctx, uint64(toChanges), "", 0)
}

// CheckBlocking returns nil, because an agent leaves it to its node to check that the cluster supports blocking
// commands.
func (*agentRole) CheckBlocking() error { return nil }

// ScriptWrites assumes that every script writes, because an agent does not know the flags of scripts.
func (*agentRole) ScriptWrites([][]byte) bool { return true }

// TrackChanges does nothing, because an agent instead subscribes to changed keys separately for each user, with that
// user's permissions.
func (*agentRole) TrackChanges(bool) {}

// Committed returns 0, because an agent knows no log indexes.
func (*agentRole) Committed(context.Context) uint64 { return 0 }

func (*agentRole) Save(context.Context) error { return errors.New("an agent has no keys to save") }
