package status

import "time"

// The kinds of events.
const (
	Election = "election"
	Admit    = "admit"
	Promote  = "promote"
	Demote   = "demote"
	Remove   = "remove"
)

// The causes of an election.
const (
	Start    = "start"    // the winner has known no leader since it started
	Timeout  = "timeout"  // Raft's own timer ran out, and no node knows more
	Silence  = "silence"  // the leader was not heard for too long
	Crash    = "crash"    // the leader's process ended
	Transfer = "transfer" // the leader handed over; Event.Detail says why
)

// Causes lists the causes of an election, from the least to the most informative.
func Causes() []string { return []string{Start, Timeout, Silence, Crash, Transfer} }

// Event is an election or a membership change.
type Event struct {
	At       time.Time // by the clock of the node that saw it first
	Kind     string
	Node     string        // the new leader, or the member
	Term     uint64        // of an election
	Index    uint64        // of a membership change's log entry
	Previous string        // the leader before an election, if known
	Cause    string        // of an election
	Detail   string        // the reason for a transfer or a membership change
	Waited   time.Duration // from the loss of the leader until its successor was known; 0 for Start
}
