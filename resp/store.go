package resp

import (
	"context"
	"io"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/overlap"
)

// Store is the replicated keyspace, as far as connections need it. It is safe for concurrent
// use. If an error has a Code method somewhere in its chain, the code tells what became of the
// requests:
//   - CLUSTERDOWN: they did not run.
//   - UNCERTAIN: it is not known whether they ran.
//
// The text of a reply tells nothing of the kind. A caller that needs to know asks with fsm.Request.Fate or fsm.Call.Fate.
// Reads between the writes of a group get none.
type Store interface {
	// Write replicates a group of requests in one log entry. It returns one reply for each
	// request, in order. Requests that only read may stand between the others. Each sees the writes
	// before it, and none behind it.
	//
	// Write stops early when the replies have reached limit bytes, and may do so for other reasons. So
	// there may be fewer replies, at least one. The caller can reuse the group once Write has returned.
	Write(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error)

	// Read runs commands on a single state of the keyspace, which includes every write that
	// was acknowledged before the call. It returns one reply for each command. But it stops
	// early when the replies have reached limit bytes, so there may be fewer, at least one.
	// limit is a fsm.ReadScope.Limit.
	Read(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error)

	// ReadLocal is like Read, but uses this node's copy, which may be out of date. Clients
	// ask for this with READONLY.
	ReadLocal(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error)

	// Await runs a command such as BLPOP, and returns when it has something to return or its time is over. If ctx
	// ends first, Await returns the element that the command has already taken, or else the cause, or UNCERTAIN if it
	// cannot learn which applies. A cause that wraps io.EOF means that the client may have gone, and then Await does not wait
	// long to learn that. number is new for each call.
	Await(ctx context.Context, number uint64, call fsm.Call) (fsm.Reply, error)

	// CheckScript returns the error that a command would get because its script cannot be
	// compiled, or nil.
	CheckScript(args [][]byte) error

	// LearnUsers returns when Users knows every change that was acknowledged before the call.
	// caughtUp is false if this node may miss later changes for a while.
	LearnUsers(ctx context.Context) (caughtUp bool, err error)

	// Users returns the users that ACL SETUSER has created. After each change it returns
	// another pointer.
	Users() *fsm.Users

	// Setting returns a value from CONFIG SET, or false if it was never set.
	Setting(name string) (string, bool)

	// Status describes the cluster as this node sees it.
	Status() Status
}

// overlapper is a Store at which a connection can have several batches on their way: see flights.
type overlapper interface {
	// OverlapPlan returns how much overlaps at present, and whether chains are possible.
	OverlapPlan() (plan overlap.Plan, chains bool)

	// ReadIndexed is Read, and also returns the index of the state that the commands have seen, or 0 if that is unknown.
	ReadIndexed(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, uint64, error)

	// Chain begins a chain, whose requests all enter the log, and take effect in their order.
	Chain(ctx context.Context) sendChained
}

// sendChained adds requests to a chain without waiting, or returns false. done gets an error as from Store.Write, or replies. If
// those are fewer than the requests, the others have not run and never will, nor will any later ones of the chain.
type sendChained = func(group []fsm.Request, done func([]fsm.Reply, error)) bool

// Status is what INFO, ROLE and CLUSTER show.
type Status = status.Status

// Node is the Store of a node. What it can do beyond a Store is for commands that are about the node or
// the cluster, and for agents.
type Node interface {
	Store
	AgentStore

	// CheckBlocking returns an error while commands such as BLPOP cannot be written, because a member does not know
	// them.
	CheckBlocking() error

	// ScriptWrites reports whether EVAL, EVALSHA or FCALL may write, because its script lacks the flag no-writes.
	ScriptWrites(args [][]byte) bool

	// Wait returns on which disks every write is that was acknowledged before the call: here is 1 if it is on that of
	// this node, and others is the number of other nodes. It waits until there are as many as wanted. If ctx ends
	// first, it returns the numbers reached, and no error.
	Wait(ctx context.Context, wantHere, wantOthers int) (here, others int, err error)

	// Save writes a snapshot, and returns when it is on disk.
	Save(ctx context.Context) error

	// Lead makes this node the leader of the cluster. An error tells why that is not possible.
	Lead(ctx context.Context) error

	// Forget removes a member from the cluster. The member must not be running. An error tells
	// why the member was not removed.
	Forget(ctx context.Context, id string) error

	// Membership returns the part of Status that says which nodes there are, and which one leads. It does not wait for
	// commands that run.
	Membership() Status

	// Settle waits until every node that can be reached has applied all writes that were
	// acknowledged before the call.
	Settle(ctx context.Context) error

	// Broadcast calls Server.Receive with a message on every node, including this one. It
	// returns the answers that arrive in time.
	Broadcast(ctx context.Context, message []byte) (answers [][]byte)

	// Snapshot returns an unchanging copy of the keyspace, with every write acknowledged before
	// the call. Writes continue meanwhile. The caller has to release the copy.
	Snapshot(ctx context.Context) (*fsm.Snapshot, error)

	// BroadcastEach is like Broadcast for several messages. An agent has numbered its messages itself, from first
	// on. For all others, first is zero.
	BroadcastEach(ctx context.Context, first status.Position, messages [][]byte) (answers [][][]byte)

	// TrackChanges makes the node call Server.Changed from now on, or not any more.
	TrackChanges(on bool)

	// AwaitChanged returns nil when Server.Changed has heard of every write that this node has answered.
	AwaitChanged(ctx context.Context) error

	// Committed returns the index of an entry, or 0. Every later Read sees its changes, and those of all entries
	// before it.
	Committed(ctx context.Context) uint64

	// Digest returns a hash of the whole keyspace on this node, including deadlines.
	Digest(ctx context.Context) (string, error)

	// Ready returns nil when this node serves clients, or else what it waits for.
	Ready() error
}

// AgentStore runs the requests of agents under their own ids. So an agent can send a request to another
// node if it has got no answer, and the request still runs only once. An agent is known by its name, which
// is the hash of a secret that it has made.
type AgentStore interface {
	// RegisterAgent returns the incarnation that the ids of a user's agent begin with.
	RegisterAgent(ctx context.Context, name, user string) (incarnation uint64, err error)

	// WriteForAgent is like Write for requests of an agent. The code of an error is FORGOTTEN if the agent
	// has to register again: then nothing has run.
	WriteForAgent(ctx context.Context, group fsm.AgentGroup, limit int) ([]fsm.Reply, error)

	// SplitTouches returns how many of the first requests of a client's pipeline belong together, at least one, and whether they
	// probably need the log. If not, they are reads and touches, which Read answers up to one that needs the log after all.
	SplitTouches(group []fsm.Request, limit int) (count int, logged bool)

	// CheckAgent returns an error if an incarnation does not belong to the agent with a name.
	CheckAgent(ctx context.Context, name string, incarnation uint64) error

	// AnswersFor calls hear with the answers to an agent's clients that have waited, perhaps twice. hear must not
	// block.
	AnswersFor(incarnation uint64, hear func(number uint64, reply fsm.Reply)) (stop func())

	// ForgetAgent ends an agent's incarnation. Requests that still come from it are refused.
	ForgetAgent(ctx context.Context, name string) error

	// RenewTicket prolongs the ticket with which an agent logs further connections in as a user, and returns its number, or 0 if it
	// has none. With issue, it creates a missing one.
	RenewTicket(ctx context.Context, name, user string, issue bool) (ticket uint64, err error)

	// HasTicket reports whether this node knows a ticket. It does not wait.
	HasTicket(name, user string, ticket uint64) bool

	// RevokeTickets ends the ticket of an agent for a user, or those of all agents if name is "".
	RevokeTickets(ctx context.Context, name, user string) error

	// RevokeAppliedTickets is RevokeTickets without the tickets that this node has yet to apply.
	RevokeAppliedTickets(ctx context.Context, name, user string) error
}

// Upstream is the Store of an agent: the keyspace as a user sees it through the nodes.
type Upstream interface {
	Store

	// UserName returns the name of the user.
	UserName() string

	// LoggedIn reports whether the nodes let the user in, as far as is known.
	LoggedIn() bool

	// LearnRights asks a node what the user may do now. Users returns it then, and Status has MaxStaged.
	LearnRights(ctx context.Context) error

	// Login returns the Store for another user. Leave has to be called when it is not needed any more.
	Login(ctx context.Context, name, password string) (Upstream, error)
	Leave()

	// Subscribe tells the nodes that more or fewer clients listen to a channel or a pattern. If there are more,
	// or as many as before, it returns when a node has confirmed it. Messages come through Server.Deliver.
	Subscribe(ctx context.Context, kind uint64, name string, clients int) error

	// Publish runs the first of some PUBLISH and SPUBLISH commands in their order, at least one, and returns a reply to each.
	Publish(ctx context.Context, calls []fsm.Call) ([]fsm.Reply, error)

	// Dump returns what a node answers to SYNC, or to PSYNC if position is set.
	Dump(ctx context.Context, position, eofMark bool) (io.ReadCloser, error)

	// Call has a node run a command that is about the node or the cluster.
	Call(ctx context.Context, call fsm.Call) (fsm.Reply, error)

	// CallLong is Call for a command that has no deadline, such as WAIT.
	CallLong(ctx context.Context, call fsm.Call) (fsm.Reply, error)
}
