// Package health is the single place that evaluates a cluster's health. holdfast status, holdfast may-stop, the
// console, INFO raft, the metrics and the alerts all show its results. The evaluation is a pure function of Facts,
// which (*cluster.Node).Health collects.
//
//	facts.go     what is known
//	quorum.go    which members count, how many may fail, and whether one may stop
//	verdict.go   the overall level and summary
//	findings.go  every cause, its threshold, text and order; findings_*.go cover backups, the network, slowness,
//	             the set-up, ACLs and agents
//	upgrade*.go  until when a rollback works, and what is left to do after an upgrade
//
// A new finding needs a fact in facts.go, and a Cause and a check in findings.go.
package health

import "time"

// Facts are what one node, Self, knows about its cluster. They are the only input of the health evaluation.
type Facts struct {
	Now     time.Time
	Self    string   // id of the node that has collected the facts
	Leader  string   // id of the leader according to Self; "" while there is none
	Members []Member // all members, including Self; empty until Self has joined a cluster

	Waiting string // what Self is waiting for while it is not a member
	OldCopy string // why Self is not a member, if its data directory was recognised as an old copy

	WriteError string        // why a test write at Self was not committed; "" if it was
	Disputed   bool          // the nodes' keyspaces differ, and no majority agrees on one
	LogAhead   time.Duration // how far the log's clock is ahead of the voters' clocks
	HeldBackBy []string      // ids of the members that allow no higher cluster version, although Self supports one
	Versions   Versions
	Memory     Memory

	MemoryShares []MemoryShare // what uses the memory, largest first; may be empty unless Memory.IsTight
	Sessions     Sessions
	Hints        []string // advice for the operator; Judge ignores it, so it causes no alert or exit status
}

// Member is what the collecting node (Facts.Self) has observed about one member, which may be itself.
type Member struct {
	ID         string
	Voter      bool
	Linked     bool          // Self has a connection to the member; a hung process keeps its connection too
	Joining    bool          // not linked, because the member's process runs without cluster data and awaits admission
	Rejoins    bool          // the member is Joining because its data directory is outdated and must not vote again
	OutOfReach bool          // not linked, and the network seems to be the cause, so the member may be running
	Stale      string        // if not "", the evidence that the member runs from an old copy of its data directory
	Answers    bool          // the member has recently answered Self
	Stores     bool          // the member's log contains the entries that were committed a moment ago
	Unfit      bool          // the member reports that it must not lead; the cause is its disk unless Diverged or Forked is set
	Diverged   bool          // the member is quarantined, because its keyspace differs from the majority's
	Unheard    []string      // ids of the members that do not answer this member; empty if it runs an earlier release
	Lag        uint64        // number of committed entries, known to Self or the leader, that the member has not applied
	Skew       time.Duration // the member's clock minus the median of the voters' clocks; 0 if unknown
	Report                   // the member's own report; zero if it has sent none, as with an earlier release
}

// Report holds the health facts that only a node itself knows. Nodes exchange it as JSON, so fields can be added but
// not renamed.
type Report struct {
	Release            string // the node's release number; "" from release 0.5.0 and earlier
	Uptime             time.Duration
	Stopping           bool
	Quarantined        bool   // the node's keyspace has diverged; after a restart only the node itself knows that
	Forked             string // why the node refuses the last leader that it has heard, whose log has another history; or ""
	DiskError          string
	DiskFault          DiskFault // classifies the problem that Report.DiskError describes
	DiskFree, DiskSize uint64    // free and total bytes of the data directory's file system; 0 if unknown
	// NoRoom means that there is no space for another log segment, so the node can store entries only until its
	// existing segments are full.
	NoRoom        bool
	SnapshotError string // error of the last attempt to write a snapshot; "" if it succeeded
	Certificates  []Certificate
	RefusedFiles  []string // why changed certificate or secret files could not be reloaded
	Ignored       []string // one sentence for each configured setting that has no effect
	Backups       *Backups // state of the scheduled backups; nil if the node has no schedule
	Refusals      []Refusal
	ACL           ACLReview
	// ThrottlesHandshakes means that the node has delayed or refused the TLS handshake of a client within
	// ThrottlingTime.
	ThrottlesHandshakes bool
	// RefusedClients is how many connections the node has refused since it reached maxclients. It is 0 if the node has
	// refused none within status.RefusingTime.
	RefusedClients int
	CannotAccept   bool   // the node fails to accept connections, as for lack of file descriptors
	Paused         bool   // CLIENT PAUSE has held back the node's clients for seconds
	Agents         Agents // the agents for which the node answers

	Announce string // the node's --announce address for clients; "" if it is not set
	// CertificateUnfit has the form "for HOST (REASON)" if clients would refuse the node's TLS certificate, and is
	// otherwise "".
	CertificateUnfit string
	Strangers        []string // peer addresses at which a node of another cluster answers
	DiffersFrom      []string // ids of the nodes whose keyspaces differ from this node's in an unsettled dispute

	Leader string // id of the leader according to the reporting node; "" if it knows none
	// Reaches has the ids of the members that do not answer the node which asked for this report, but have just
	// answered the report's author.
	Reaches []string
	Limps   []Limp // the degraded nodes and links, according to the reporting node's leader

	Slow []Slowness // the resources that are slow at the node
	Load Load       // what the node's clients and agents have asked of it in the last seconds

	// Settings has the flags that should be equal on all nodes, by name. Every user who may run INFO sees the values.
	Settings map[string]string
	Secrets  map[string]string // like Settings, but the values are fingerprints that no finding shows; "" if a flag is not set
}

// Refusal is a command that a node has denied to an ACL user, and would still deny.
type Refusal struct {
	User, Command string
	Reason        string          // what the user lacks permission for: "database", "command", "key" or "channel"
	Admin         bool            // the command is administrative
	Exposes       bool            // the user is limited to some keys, and a grant could let it reach other users' data
	Ages          []time.Duration // how long ago each of the last few denials happened
}

// Limp describes a degraded node: one that has for some seconds been several times as slow as the others. If Peer is
// set, it describes the degraded link between Node and Peer.
type Limp struct {
	Node, Peer   string
	Takes, Could time.Duration // Takes is the latency with the degraded node or link, and Could that of a commit which avoids it.
	Disk         bool          // the node's disk, and not its network or CPU, is the cause
	Stalled      bool          // the node or link completes no work at all, and Takes says for how long
}

// DiskFault is a kind of problem with a node's disk. Each kind has its own remedy.
type DiskFault string

// The kinds of disk faults. The zero value means that there is no fault, or that the node has not reported its kind.
const (
	DiskFull    DiskFault = "full"
	DiskStalled DiskFault = "stalled"
	DiskGone    DiskFault = "gone"    // the data directory was deleted, moved or replaced
	DiskFailing DiskFault = "failing" // the disk rejects writes for another reason, as a read-only file system does
)

// Certificate is a certificate or a CA that a node depends on.
type Certificate struct {
	Name    string // how findings refer to the certificate, such as "a CA in --tls-ca"
	Expires time.Time
}

// Backups describes the state of the scheduled backups, as one node sees it.
type Backups struct {
	Every     time.Duration
	Last      time.Time // time of the last verified backup; zero if there is none
	Error     string    // error of the last backup attempt; "" if it succeeded
	Unseen    string    // why this node cannot find the last backup at its destination; "" if it can
	Lost      Incident  // when a verified backup was last found to have vanished, and that backup's address
	Retention string    // why old backups cannot be removed; "" if nothing prevents it
	Archive   *Archive  // state of the log archive; nil if the log is not archived
}

// Archive describes the state of the log archive, which allows restoring to a point in time between backups.
type Archive struct {
	Every        time.Duration
	Since, Until time.Time // the span of time that the archive currently covers; zero if there is none
	Gap          Incident

	// Lag and Error are set only in the leader's report.
	Lag   time.Duration // time since the log archive last had every write
	Error string
}

// Incident is a past fault that the cluster has repaired by itself: when it happened, and what it concerned.
type Incident struct {
	At   time.Time
	What string
}

// Memory describes the memory use of the keyspace, which is the same on all nodes.
type Memory struct {
	Used, Limit int64 // bytes used by the keys, and maxmemory; a Limit of 0 means no limit
	Evicts      bool  // maxmemory-policy is not noeviction
	Refuses     bool  // writes fail with OOM
}

// Sessions describes the keys under session policies.
type Sessions struct {
	LastEvicted time.Time // when a session was last evicted; zero if none was
	Unreadable  int
	Misfits     []Misfit
	Guests      []Guest
	Gaps        []Gap
	Checked     string // what the search for gaps has read, in a sentence; "" without a session policy

	LastAnonymousEvicted time.Time // when the policy ANONYMOUS last evicted a session; zero if it never did
	Prefixes             []string  // the prefixes that have a session policy
	DroppedLogins        []DroppedLogins

	LastYoungEvicted time.Time // when a recently used session was last evicted for lack of older ones; zero if that has ended
	LastReadEvicted  time.Time // when ANONYMOUS evict last removed a session that may have been read; zero if it never did
	Policies         []SessionPolicy
	LacksUnread      bool // the cluster version is too low for ANONYMOUS unread

	Unsafe            []UnsafePolicy
	Inherited         []InheritedPolicy
	LastOldPHPHandler time.Time // when the PHP session handler of release 0.5.0 last saved a session; zero if that is unknown
}

// SessionPolicy describes the session policies of one prefix, as far as they decide what takes memory.
type SessionPolicy struct {
	Prefix          string
	Argument        string // Prefix as an argument for redis-cli
	FoundUsers      bool   // the policy has found a session with a user, without which it evicts nothing
	HasShape        bool   // without a SHAPE, the policy takes other records under the prefix for sessions
	KeepsAnonymous  bool   // the operator has set ANONYMOUS keep
	EvictsUnread    bool   // ANONYMOUS unread or evict is in force
	EvictsAnonymous bool   // ANONYMOUS evict is in force

	Fence     time.Duration // 0 if the prefix has no fence
	FenceMode string        // what follows the duration in the policy FENCE, such as ",all"
}

// DroppedLogins says that the fence of Prefix seems to have dropped Count real logins in the last hour.
type DroppedLogins struct {
	Prefix, Remedy string
	Count          int
}

// Gap describes sessions, found by sampling the keys, that no session policy covers. Problem is a clause that begins
// with "sessions", and Remedy is advice for the operator.
type Gap struct{ Problem, Remedy string }

// Guest describes a user id that owns most of the sessions under Prefix, although it commonly stands for anonymous
// visitors. The session policy of Prefix treats all those visitors as one user.
type Guest struct {
	Prefix, ID string
	Own, All   int // number of sessions with this ID, and of all sessions under Prefix
}

// Misfit is a session policy, named by its key prefix, that does not fit the keys under it. Warning says how.
type Misfit struct{ Prefix, Warning string }
