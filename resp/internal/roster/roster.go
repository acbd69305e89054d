// Package roster decides the states of a node's agents. The status, the console and the metrics all show its result.
//
// It has three sources of evidence:
//
//   - The connections that agents have to the node, which the caller passes in as Sightings.
//   - Complaints, in which an agent says why it cannot serve although it may be unable to log in: see complaints.go.
//   - Absences, the records of quiet agents that outlast the node's process: see absences.go.
//
// An agent that does not work at this node may work at another, so the node asks the others before it blames one: see
// watch.go. Nothing here adds a log entry, and the nodes send each other nothing while all agents work.
package roster

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"holdfast/cluster/status"
)

// Key identifies an agent at every node, and through its restarts.
type Key struct {
	IP, Name string
	Port     int
}

// hash returns the short form of an agent's identity that nodes exchange.
func (k Key) hash() uint64 {
	h := fnv.New64a()
	fmt.Fprintln(h, k.IP, k.Name, k.Port)
	return h.Sum64()
}

func (k Key) agent(release string, heard time.Time) status.Agent {
	return status.Agent{IP: k.IP, Name: k.Name, Port: k.Port, Release: release, Heard: heard}
}

// Sighting is what a node sees of one agent.
type Sighting struct {
	status.Agent
	Works       bool      // the agent has lately sent health checks or commands, and not only looked for a node
	Checked     time.Time // when the health check arrived in which the agent has reported Refused and Trouble
	Distance    time.Duration
	Connections map[string]int // their number, by ACL user; empty if the agent is not logged in at this node
}

// Sightings are the agents that a node sees.
type Sightings map[Key]*Sighting

// RecentTime is how long what an agent has sent counts as recent. An agent sends something at least every few seconds.
const RecentTime = 10 * time.Second

// Roster is a node's knowledge of its agents. It is safe for concurrent use.
type Roster struct {
	connected  func(now time.Time) Sightings
	membership func() status.Status
	log        *slog.Logger

	mu         sync.Mutex
	complaints map[Key]complaint
	doubts     map[Key]doubt // the result of the last round of Watch
	absences   absences
}

// New returns the roster of a node. connected returns the agents that are logged in there, without their State.
// membership returns the node's id and the cluster's members. Neither may block.
func New(connected func(now time.Time) Sightings, membership func() status.Status, log *slog.Logger) *Roster {
	return &Roster{connected: connected, membership: membership, log: log, complaints: map[Key]complaint{}, absences: absences{all: map[Key]*Absence{}}}
}

// List returns the agents for which this node answers, with their states, ordered by host. It leaves out an agent that
// another node lists.
func (r *Roster) List() []*Sighting {
	now, cluster := time.Now(), r.membership()
	seen := r.connected(now)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.addComplaints(seen, now)
	remembered := r.absences.keptBy(&cluster, seen, now)
	for key, a := range seen {
		if !r.judge(key, a, now) {
			delete(seen, key)
		}
	}
	return slices.SortedFunc(slices.Values(slices.AppendSeq(remembered, maps.Values(seen))), func(a, b *Sighting) int {
		return cmp.Or(strings.Compare(a.Host(), b.Host()), strings.Compare(a.IP, b.IP), a.Port-b.Port)
	})
}

// judge sets the state of an agent, and reports whether this node lists it. The caller holds r.mu.
func (r *Roster) judge(key Key, a *Sighting, now time.Time) (isListed bool) {
	d := r.doubts[key]
	switch {
	case !d.concerns(a):
		a.State = reportedState(a)
		_, complains := r.complaints[key]
		return a.Works || !complains // Watch has yet to find out which node lists an agent that complains at all of them
	case d.elsewhere:
		return false
	case d.isQuiet && d.confirmed:
		a.State, a.Trouble = silentState(a.Heard, now), ""
	case d.isQuiet:
		a.State, a.Trouble = status.AgentUnknown, status.NoMajority
	case a.Trouble != "":
		a.State = status.AgentNotReady
	case d.confirmed:
		a.State, a.Trouble = status.AgentNotReady, status.Unexplained
	default:
		a.State, a.Trouble = status.AgentUnknown, status.Seeking
	}
	a.Refused = 0
	return true
}

// reportedState returns the state of an agent by its own account.
func reportedState(a *Sighting) status.AgentState {
	switch {
	case a.Trouble != "":
		return status.AgentNotReady
	case a.Refused > 0:
		return status.AgentFull
	}
	return status.AgentUp
}

func silentState(heard, now time.Time) status.AgentState {
	if now.Sub(heard) >= status.AgentGoneAfter {
		return status.AgentGone
	}
	return status.AgentSilent
}
