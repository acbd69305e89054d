package resp

import (
	"context"
	"io"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/overlap"
)

// Store is the replicated keyspace, as far as connections need it. It is safe for concurrent use. If an error, or one
// that it wraps, has a Code method, the code gives the outcome of the requests:
//
//   - CLUSTERDOWN: they did not run.
//   - UNCERTAIN: it is not known whether they ran.
//
// The text of a reply never proves an outcome. A caller that needs the outcome of a single request asks for it with
// fsm.Request.Fate or fsm.Call.Fate. Reads between the writes of a group get no such outcome.
type Store interface {
	// Write replicates a group of requests in one log entry. It returns one reply for each request, in order. Requests
	// that only read may stand between the writes. Each such read sees the writes before it, and none behind it.
	//
	// Write stops early when the replies have reached limit bytes, and may do so for other reasons, so there may be
	// fewer replies than requests, but at least one. The caller can reuse the group once Write has returned.
	Write(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error)

	// Read runs commands on a single state of the keyspace, which includes every write that was acknowledged before the
	// call. It returns one reply for each command, but stops early when the replies have reached limit bytes, so there
	// may be fewer, at least one. limit can also say that the commands are a transaction: see fsm.ReadScope.Limit.
	Read(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error)

	// ReadLocal is like Read, but uses this node's copy, which may be out of date. Clients
	// ask for this with READONLY.
	ReadLocal(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error)

	// Await runs a blocking command such as BLPOP, and returns when it has a reply or its timeout has expired. number
	// identifies the wait, and must be new for each call.
	//
	// If ctx ends first, Await returns the element that the command has already taken, or else the cause of ctx, or
	// UNCERTAIN if it cannot learn which applies. A cause that wraps io.EOF means that the client may have
	// disconnected, and then Await waits only briefly to learn that.
	Await(ctx context.Context, number uint64, call fsm.Call) (fsm.Reply, error)

	// CheckScript returns the error that a command would get because its script cannot be
	// compiled, or nil.
	CheckScript(args [][]byte) error

	// LearnUsers returns once Users reflects every change that was acknowledged before the call. caughtUp is false if
	// this node may miss later changes for a while.
	LearnUsers(ctx context.Context) (caughtUp bool, err error)

	// Users returns the users that ACL SETUSER has created. It returns a different pointer after each change.
	Users() *fsm.Users

	// Setting returns a value from CONFIG SET, or false if it was never set.
	Setting(name string) (string, bool)

	// Status describes the cluster as this node sees it.
	Status() Status
}

// overlapper is a Store at which a connection can have several command batches in flight: see inflightQueue.
type overlapper interface {
	// OverlapPlan returns the current decision of package overlap, which says among other things whether the nodes are
	// distant. chains reports whether the Store supports Chain.
	OverlapPlan() (plan overlap.Plan, chains bool)

	// ReadIndexed is Store.Read, and also returns the log index of the state that the commands have seen, or 0 if that
	// is unknown.
	ReadIndexed(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, uint64, error)

	// Chain begins a chain: a connection's in-flight requests, which all enter the log, and take effect in the order in
	// which they were sent.
	Chain(ctx context.Context) sendChained
}

// sendChained appends a group of requests to a chain without waiting, or returns false if the chain cannot take it.
// Otherwise done is later called with an error as from Store.Write, or with replies. If there are fewer replies than
// requests, the remaining requests have not run and never will, nor will any later ones of the chain.
type sendChained = func(group []fsm.Request, done func([]fsm.Reply, error)) bool

// Status is what INFO, ROLE and CLUSTER show.
type Status = status.Status

// Node is the Store of a node. Its further methods serve the commands about the node or the cluster, and agents.
type Node interface {
	Store
	AgentStore

	// CheckBlocking returns an error while blocking commands such as BLPOP cannot be written to the log, because some
	// member does not support them yet.
	CheckBlocking() error

	// ScriptWrites reports whether EVAL, EVALSHA or FCALL may write, because its script lacks the flag no-writes.
	ScriptWrites(args [][]byte) bool

	// Wait waits until the writes acknowledged before the call are on enough disks, and returns on how many they are:
	// here is 1 if they are on this node's disk, and others counts the other nodes. If ctx ends before wantHere and
	// wantOthers are reached, it returns the numbers so far, and no error.
	Wait(ctx context.Context, wantHere, wantOthers int) (here, others int, err error)

	// Save writes a snapshot, and returns when it is on disk.
	Save(ctx context.Context) error

	// Lead makes this node the leader of the cluster. An error tells why that is not possible.
	Lead(ctx context.Context) error

	// Forget removes a member from the cluster. The member must not be running. An error tells
	// why the member was not removed.
	Forget(ctx context.Context, id string) error

	// Membership returns the part of Status that says which nodes there are, and which one leads. It does not wait for
	// running commands.
	Membership() Status

	// Settle waits until every node that can be reached has applied all writes that were
	// acknowledged before the call.
	Settle(ctx context.Context) error

	// Broadcast calls Server.Receive with a question on every node in reach, including this one. It
	// returns the answers that arrive in time.
	Broadcast(ctx context.Context, message []byte) (answers [][]byte)

	// Snapshot returns an unchanging copy of the keyspace, with every write acknowledged before
	// the call. Writes continue meanwhile. The caller has to release the copy.
	Snapshot(ctx context.Context) (*fsm.Snapshot, error)

	// BroadcastEach publishes messages: every node calls Server.Receive with each, or else Server.Missed. It returns the
	// answers to each that arrive in time, and fails as Store.Write does without a majority. An agent numbers its own
	// messages, and for those the parameter first has the source and number of messages[0]. For all other messages it
	// is zero.
	BroadcastEach(ctx context.Context, first status.Position, messages [][]byte) (answers [][][]byte, err error)

	// TrackChanges turns on or off the node's calls of Server.Changed with the keys that each log entry changes.
	TrackChanges(on bool)

	// AwaitChanged returns nil once Server.Changed has been called for every write that this node has answered.
	AwaitChanged(ctx context.Context) error

	// Committed returns the index of a log entry whose changes every later Read sees, along with those of all entries
	// before it. It may return 0.
	Committed(ctx context.Context) uint64

	// Digest returns a hash of the whole keyspace on this node, including deadlines.
	Digest(ctx context.Context) (string, error)

	// Ready returns nil if this node can serve clients, or else an error that says what it is waiting for.
	Ready() error
}

// AgentStore runs the requests of agents under the agents' own request ids. An agent that has got no answer can
// therefore resend a request to another node, and the request still runs only once. An agent is identified by its name,
// which is the hash of a secret that it has generated.
type AgentStore interface {
	// RegisterAgent registers an agent of a user, and returns its incarnation: the number that identifies this run of
	// the agent, and with which its request ids begin.
	RegisterAgent(ctx context.Context, name, user string) (incarnation uint64, err error)

	// WriteForAgent is like Store.Write for the requests of an agent. An error with the code FORGOTTEN means that
	// nothing has run, and that the agent has to register again.
	WriteForAgent(ctx context.Context, group fsm.AgentGroup, limit int) ([]fsm.Reply, error)

	// SplitTouches returns the length of the prefix of a client's pipeline that should run together, at least 1, and
	// whether that prefix probably needs the log. If not, it consists of reads and touches (commands that only extend a
	// TTL), which Read answers up to the first that needs the log after all.
	SplitTouches(group []fsm.Request, limit int) (count int, logged bool)

	// CheckAgent returns an error unless the incarnation belongs to the agent with this name.
	CheckAgent(ctx context.Context, name string, incarnation uint64) error

	// AnswersFor calls hear with the replies to an agent's blocked clients, until stop is called. A reply may be
	// delivered twice. hear must not block.
	AnswersFor(incarnation uint64, hear func(number uint64, reply fsm.Reply)) (stop func())

	// ForgetAgent ends an agent's registration. Later requests of that incarnation are refused.
	ForgetAgent(ctx context.Context, name string) error

	// RenewTicket issues or extends the named ticket, with which an agent logs further connections in as a user. It
	// returns the ticket's number, or 0 if there is no room for it.
	RenewTicket(ctx context.Context, name, user string) (ticket uint64, err error)

	// HasTicket reports whether this node knows a ticket. It does not wait.
	HasTicket(name, user string, ticket uint64) bool

	// RevokeTickets revokes the named ticket of a user, or all of that user's if name is "".
	RevokeTickets(ctx context.Context, name, user string) error
}

// Upstream is the Store of an agent: the keyspace as a user sees it through the nodes.
type Upstream interface {
	Store

	// UserName returns the name of the user.
	UserName() string

	// LoggedIn reports whether the nodes accept the user's credentials, as far as is known.
	LoggedIn() bool

	// LearnRights fetches the user's current permissions from a node. Afterwards Users reflects them, and Status has
	// the current size limit for transactions that span several log entries (MaxStaged).
	LearnRights(ctx context.Context) error

	// Login has a node check a password, and returns the Upstream of that user. The caller must call Leave on the
	// result when it is no longer needed.
	Login(ctx context.Context, name, password string) (Upstream, error)
	// Leave releases an Upstream that Login has returned. It must be called once for each successful Login.
	Leave()

	// Subscribe changes the number of the agent's clients that subscribe to a channel or a pattern, by the signed
	// amount in the parameter clients. Unless that is negative, it returns when a node has confirmed the subscription.
	// Messages arrive through Server.Deliver.
	Subscribe(ctx context.Context, kind uint64, name string, clients int) error

	// Publish runs a prefix of some PUBLISH and SPUBLISH commands in their order, at least one, and returns a reply to
	// each command that it has run.
	Publish(ctx context.Context, calls []fsm.Call) ([]fsm.Reply, error)

	// CountReceivers returns the encoded fsm.Receivers of some channels in the whole cluster.
	CountReceivers(ctx context.Context, channels fsm.Receivers) ([]byte, error)

	// Dump streams a node's raw answer to SYNC, which holds an RDB file, or its answer to PSYNC if the parameter
	// position is true. With eofMark, the file ends with a marker instead of beginning with its length.
	Dump(ctx context.Context, position, eofMark bool) (io.ReadCloser, error)

	// Call has a node run a command that is about the node or the cluster.
	Call(ctx context.Context, call fsm.Call) (fsm.Reply, error)

	// CallLong is Call for a command that has no deadline, such as WAIT.
	CallLong(ctx context.Context, call fsm.Call) (fsm.Reply, error)
}
