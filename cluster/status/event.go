package status

import "time"

// The values of Event.Kind: an election, one of four membership changes, or the beginning or the end of an episode in
// which one of a node's resources was slow.
const (
	Election = "election"
	Admit    = "admit"
	Promote  = "promote"
	Demote   = "demote"
	Remove   = "remove"

	Slow      = "slow"
	SlowEnded = "slow_ended"
)

// The values of Event.Cause, which says why an election took place.
const (
	Start    = "start"    // the winner had known no leader since it started
	Timeout  = "timeout"  // Raft's own election timer expired, and no node knows a more specific cause
	Silence  = "silence"  // the leader was not heard for too long
	Crash    = "crash"    // the leader's process ended
	Transfer = "transfer" // the leader handed over; Event.Detail says why
)

// Causes lists the causes of an election, from the least to the most informative.
func Causes() []string { return []string{Start, Timeout, Silence, Crash, Transfer} }

// Event is an election, a membership change, or a change in a node's speed. For the kinds Slow and SlowEnded, Node is the
// slow node, Index a random id, Cause the resource ("disk", "network" or "processor"), and Detail a whole sentence. For
// SlowEnded, Waited is how long the episode has lasted.
type Event struct {
	At       time.Time // when the event happened, by the clock of the node that saw it first
	Kind     string
	Node     string        // id of the new leader, or of the member that a membership change concerns
	Term     uint64        // the new leader's term; 0 for a membership change
	Index    uint64        // log index of a membership change; 0 for an election
	Previous string        // id of the leader before an election; "" if unknown
	Cause    string        // why an election took place: one of Causes; "" for a membership change
	Detail   string        // the reason for a leadership transfer or a membership change
	Waited   time.Duration // time from the loss of the leader until its successor was known; 0 for the cause Start
}
