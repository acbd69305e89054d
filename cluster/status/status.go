// Package status describes a cluster as one of its nodes sees it.
//
// Package cluster fills in a Status. INFO, ROLE and CLUSTER (package resp) print it, and so
// do /status and /metrics (cmd/node). A new number for INFO raft and /metrics needs a field
// and a row of Numbers here, and its value in (*cluster.Node).Status.
package status

import (
	"time"

	"holdfast/fsm"
	"holdfast/internal/overlap"
)

// Status is the state of the cluster as one node sees it.
type Status struct {
	NodeID          string // this node's configured id, such as "n1"
	ClusterID       string
	Role            string // this node's Raft role: "leader", "follower" or "candidate"
	LeaderID        string // id of the leader; "" while there is none
	Term            uint64
	CommitIndex     uint64
	AppliedIndex    uint64
	SnapshotIndex   uint64 // log index of the last entry in the newest snapshot; 0 if there is no snapshot
	Voters          int
	Spare           int // how many more voters can fail: see FailuresTolerated
	Members         []Member
	Keys            []Keys // the leader's while Replaying, and empty while Loading
	Counts          fsm.Counts
	Memory          fsm.Memory
	LimitsMemory    bool          // the cluster version supports the settings behind Memory, such as maxmemory
	LimitsEncodings bool          // the cluster version supports the settings for the encodings of values
	Agents          int           // number of agents that are registered in the keyspace
	Waiting         int           // number of blocked clients on all nodes, as in BLPOP
	KnowsMoves      bool          // the cluster version supports CLIENT MAINT_NOTIFICATIONS
	PendingWrites   int           // number of requests of this node's clients that await an answer
	DiskErr         error         // why this node's disk does not let it lead, or nil
	Replaying       bool          // this node's keyspace may be older than before its start, or a snapshot is replacing it
	Loading         bool          // Replaying, and no leader answers in this node's place
	LeftBehind      bool          // the cluster makes progress without this node, so this node's keyspace may be stale
	RoundTrip       time.Duration // round-trip time to the leader or, at the leader, to the nearest quorum; 0 if unknown
	Overlap         overlap.Plan  // how many messages may be in flight at once to the leader or the quorum
	LastSave        time.Time     // when the newest snapshot was written; zero if there is none
	Saving          bool          // a snapshot is being written
	LastSaveErr     error         // why the last snapshot failed, or nil
	SaveBegan       time.Time     // when the running snapshot, or else the last one, began; zero if there is none
	SaveTook        time.Duration // how long the last snapshot took
	Saves           int           // number of snapshots written since the node started

	Version      fsm.Version   // the cluster version
	MaxStaged    int64         // limit in bytes for transactions that span several log entries: see fsm.Machine.MaxStaged
	HeldBackBy   []string      // ids of the members that keep Version below fsm.LatestVersion
	WindowEnd    time.Time     // the earliest time at which Version rises by itself; zero if it is fsm.LatestVersion
	HeldUntil    time.Time     // the end of an operator's hold on Version, which WindowEnd includes; zero if there is none
	LogAhead     time.Duration // how far the log's clock is ahead of the voters' clocks; 0 within --max-clock-skew
	ClockSetBack time.Duration // the sum of all corrections of the log's clock

	Distance   time.Duration // an agent's round-trip time to its node; 0 if unknown
	AgentMoves int64         // at an agent, how often it has moved from a working node to a better one

	CertificateExpires time.Time // when the certificate for connections between nodes expires; zero if there is none
	Events             []Event   // the whole cluster's recent elections and membership changes, oldest first; read-only
	Consistency
}

// Consistency is the result of the last divergence check, which compares the nodes' states: see --digest-interval.
type Consistency struct {
	Checked  uint64    // log index at which the states were last compared; 0 if they never were
	Agreed   time.Time // when a check last found that a majority has this node's state; zero if none has
	Diverged bool      // this node's state differs from that of a majority: it is quarantined
	Disputed bool      // the nodes' states differ, and no majority agrees on one
}

// Member is one node of the cluster.
type Member struct {
	ID        string
	Bus       string // host:port for the traffic between nodes
	Client    string // host:port for clients; "" while unknown
	ClientTLS string // host:port for clients with TLS, if that is a separate port; otherwise ""
	Ports     Ports  // the member's client listeners; zero while unknown, and for release 0.2.0 and earlier
	Voter     bool
	Leader    bool
	Self      bool
	Reachable bool // this node has a connection to the member
	Diverged  bool // the member's state differed from the majority's at the last divergence check

	Allows fsm.Version // the highest cluster version that the member allows; 0 while it is not reachable

	ClockSkew  time.Duration // the member's clock minus the median of the voters' clocks
	ClockKnown bool          // whether ClockSkew has been measured
}

// Keys counts the keys of one database. Empty databases are left out, except database 0.
type Keys struct {
	DB, Keys, Expires int
	FieldExpires      int           // number of hashes that have fields with a TTL
	MeanTTL           time.Duration // estimated mean TTL of the keys that have one
}

// FailuresTolerated returns how many more voters can fail without stopping writes. Only voters that acknowledge entries
// count. It is negative without a quorum.
func (s *Status) FailuresTolerated() int { return s.Spare }

// Number is one named value of a Status, with its help text, for INFO raft and /metrics.
type Number struct {
	Name  string // INFO shows it as raft_NAME, /metrics as holdfast_NAME
	Help  string
	Value float64
}

// Numbers returns the values that both INFO raft and /metrics show.
func (s *Status) Numbers() []Number {
	sessions := s.Counts.Sessions
	numbers := []Number{
		{"term", "Raft's term.", float64(s.Term)},
		{"commit_index", "The last log entry that is known to be committed.", float64(s.CommitIndex)},
		{"applied_index", "The last log entry that this node has applied.", float64(s.AppliedIndex)},
		{"last_snapshot_index", "The last log entry in this node's newest snapshot.", float64(s.SnapshotIndex)},
		{"voters", "Members of the cluster that vote.", float64(s.Voters)},
		{"failures_tolerated", "Voters that can fail without loss of quorum. Only voters that acknowledge entries count.",
			float64(s.FailuresTolerated())},
		{"agents", "Registrations of agents: one for each login under which an agent writes, until a minute after it was killed or fell silent. It does not say whether they serve.", float64(s.Agents)},
		{"waiting_clients", "Blocked clients of all nodes, as in BLPOP.", float64(s.Waiting)},
		{"touches_without_log", "Commands that were answered without a log entry, because of the policy touch.", float64(s.Counts.Touches)},
		{"session_keys", "Keys under a session policy.", float64(sessions.Keys)},
		{"sessions", "Keys under a session policy that have a user.", float64(sessions.Sessions)},
		{"session_users", "Distinct users with a session, summed over the databases.", float64(sessions.Users)},
		{"sessions_unreadable", "Keys under a session policy whose value cannot be read. A revoke by user may miss them.", float64(sessions.Unreadable)},
		{"session_fences", "Ended sessions whose late writes are dropped.", float64(sessions.Fences)},
		{"session_index_bytes", "Memory of the session index and the fences, as it counts against maxmemory.", float64(sessions.Bytes)},
		{"session_databases_indexing", "Databases in which changed session policies have not reached every key yet.", float64(sessions.Indexing)},
		{"session_logins", "Logins, counted as keys that gained a user id, since this node started.", float64(sessions.Logins)},
		{"session_endings", "Sessions that were logged out, revoked, expired or evicted since this node started.", float64(sessions.Endings)},
		{"session_dropped_writes", "Late writes that a fence has dropped since this node started.", float64(sessions.Dropped)},
		{"command_panics", "Commands rolled back after a panic; the log names them.", float64(s.Counts.Panics)},
		{"cluster_version", "The cluster version: which commands, limits and formats are in force.", float64(s.Version)},
		{"supported_version", "The highest cluster version that this node's binary supports.", float64(fsm.LatestVersion)},
		{"members_holding_version", "Members that keep the cluster version from rising: older, held back or unreachable. INFO raft names them.",
			float64(len(s.HeldBackBy))},
		{"clock_log_ahead_seconds", "How far the log's clock is ahead of the voters' clocks. Nothing expires meanwhile.", s.LogAhead.Seconds()},
		{"clock_set_back_seconds", "By how much the log's clock has been set back in the cluster's history, after clocks were ahead.", s.ClockSetBack.Seconds()},
		{"digest_index", "The log index at which the nodes' states were last compared.", float64(s.Checked)},
	}
	if !s.Agreed.IsZero() {
		numbers = append(numbers, Number{"digest_agreed_seconds_ago", "Time since a majority last had this node's state.", time.Since(s.Agreed).Seconds()})
	}
	if !s.CertificateExpires.IsZero() {
		days := time.Until(s.CertificateExpires).Hours() / 24
		numbers = append(numbers, Number{"peer_certificate_days_left", "Time until the other nodes refuse this node's certificate.", days})
	}
	return numbers
}
