// Package health is the one judgement of a cluster's health. holdfast status, holdfast may-stop, the console, INFO raft, the
// metrics and the alerts all show its results. It is a function of Facts, which (*cluster.Node).Health collects.
//
//	facts.go     what is known
//	quorum.go    which members count, how many may fail, and whether one may stop
//	verdict.go   the level, and the order of the findings
//	findings.go  every cause, with its threshold and its words; findings_*.go have those of backups, the network, the set-up and ACLs
//
// A new finding needs a fact here, and a Cause and a check in findings.go.
package health

import "time"

// Facts are what one node knows of its cluster.
type Facts struct {
	Now     time.Time
	Self    string   // the node that has collected them
	Leader  string   // according to Self; "" while there is none
	Members []Member // none until Self has joined

	Waiting string // what Self waits for while it is no member
	OldCopy string // why Self is none, if it was recognised as an old copy

	WriteError string        // why a test write at Self was not committed; "" if it was
	Disputed   bool          // the nodes' states differ, and no majority has the same
	LogAhead   time.Duration // how far the log's clock is ahead of the voters' clocks
	HeldBackBy []string      // the members that allow no higher cluster version, although Self supports one
	Memory     Memory
	Sessions   Sessions
	Hints      []string // advice that Judge ignores, so that no alert or exit status follows it
}

// Member is what Self has observed of a node, which may be itself.
type Member struct {
	ID         string
	Voter      bool
	Linked     bool          // there is a connection to it, which a hung process keeps too
	Joining    bool          // there is none because it runs as no member, and waits to be admitted
	Rejoins    bool          // it is Joining with a directory that was superseded
	OutOfReach bool          // there is none, and its host has not refused one either, so it may be running
	Stale      string        // there is none because it runs from an old copy of its directory, as this text shows
	Answers    bool          // it has just answered on that connection
	Stores     bool          // its log has what was committed a moment ago
	Unfit      bool          // it says that it must not lead: because of its disk, unless it has Diverged
	Diverged   bool          // it is quarantined
	Unheard    []string      // the members that do not answer it; an earlier release names none
	Lag        uint64        // entries that Self has applied, or the leader, and it has not
	Skew       time.Duration // its clock minus the median of the voters' clocks; 0 if unknown
	Report                   // zero if it has sent none, as an earlier release does not
}

// Report is what only a node itself knows. Nodes exchange it as JSON, so fields can be added but not renamed.
type Report struct {
	Uptime             time.Duration
	Stopping           bool
	Quarantined        bool   // which only the node itself knows after a restart
	Forked             string // why it does not follow the last leader that it has heard
	DiskError          string
	DiskFault          DiskFault // the kind of DiskError
	DiskFree, DiskSize uint64    // bytes; 0 if unknown
	NoRoom             bool      // for another file of the log, so that the node stores entries only until the present ones are full
	SnapshotError      string    // of the last attempt
	Certificates       []Certificate
	RefusedFiles       []string // why changed certificates or secrets are not in use
	Ignored            []string // sentences about settings that have no effect
	Backups            *Backups // nil without a schedule
	Refusals           []Refusal

	Announce         string   // the setting
	CertificateUnfit string   // for which host clients refuse its certificate, and why
	Strangers        []string // the addresses of peers at which a node of another cluster answers

	Leader  string   // whom it follows
	Reaches []string // the members that have just answered it, of those that do not answer the node that asks
	Limps   []Limp   // according to its leader

	// Settings has the flags that should be equal on all nodes, by name. Every user who may run INFO sees the values.
	Settings map[string]string
	Secrets  map[string]string // the same with fingerprints for values, which no finding shows; "" if a flag is not set
}

// Refusal is a command that a node has denied to an ACL user, and would still deny.
type Refusal struct {
	User, Command string
	Reason        string          // "command", "key" or "channel"
	Admin         bool            // the command is administrative
	Ages          []time.Duration // of the last few denials
}

// Limp is a node that has for some seconds been several times as slow as the others, or with a Peer such a link.
type Limp struct {
	Node, Peer   string
	Takes, Could time.Duration // a commit with it, and one without it
	Disk         bool          // the node's disk explains it
	Stalled      bool          // it completes nothing, and Takes says since when
}

// DiskFault is a kind of trouble with a node's disk. Each has a remedy of its own.
type DiskFault string

// The faults. The zero value means that there is none, or that the node has not said which.
const (
	DiskFull    DiskFault = "full"
	DiskStalled DiskFault = "stalled"
	DiskGone    DiskFault = "gone"    // the data directory was deleted, moved or replaced
	DiskFailing DiskFault = "failing" // it rejects writes for another reason, as a read-only file system does
)

// Certificate is a certificate or a CA that a node depends on.
type Certificate struct {
	Name    string // as in "a CA in --tls-ca"
	Expires time.Time
}

// Backups describes the scheduled backups.
type Backups struct {
	Every     time.Duration
	Last      time.Time // of the last verified one; zero without one
	Error     string    // of the last attempt
	Unseen    string    // why this node does not find the last one at its destination
	Lost      Incident  // the last time that a verified one had vanished, and its address
	Retention string    // why old ones are not removed
	Archive   *Archive  // nil without one
}

// Archive describes the archive of the log.
type Archive struct {
	Every        time.Duration
	Since, Until time.Time // the present window; zero without one
	Gap          Incident

	// Only the leader knows these.
	Lag   time.Duration // for how long it has lacked a write
	Error string
}

// Incident is a fault that was mended at once.
type Incident struct {
	At   time.Time
	What string
}

// Memory describes the keyspace, which is the same on all nodes.
type Memory struct {
	Used, Limit int64 // bytes; a Limit of 0 means none
	Evicts      bool  // the policy is not noeviction
	Refuses     bool  // writes fail with OOM
}

// Sessions describes the keys under session policies.
type Sessions struct {
	LastEvicted time.Time // zero if none was
	Unreadable  int
	Misfits     []Misfit
	Guests      []Guest
	Gaps        []Gap
}

// Gap describes sampled sessions that the session policies do not cover. Problem is a clause that begins with "sessions".
type Gap struct{ Problem, Remedy string }

// Guest is an id that commonly stands for guests, and which a session policy takes for the user of most of its sessions.
type Guest struct {
	Prefix, ID string
	Own, All   int // sessions
}

// Misfit is a session policy that does not fit its keys.
type Misfit struct{ Prefix, Warning string }
