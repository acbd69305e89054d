package roster

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"holdfast/cluster/status"
	"holdfast/internal/ctxtime"
)

// Absence records that an agent has gone quiet without closing its connections. Those end with the process of the agent's
// node, so every node keeps a copy of each Absence, in memory and in a file. Nodes exchange it as JSON.
//
//  1. Only quiet agents have one, so agents that come and go in the ordinary way cost nothing and leave nothing behind.
//  2. It is over once any node hears the agent, or its own node sees the agent close its connections. A record that is
//     over is kept like any other, so that a node which has missed the end cannot bring the alarm back.
//  3. Of two records of an agent, the later one counts. Over and Silent only ever become true, so all copies converge.
//  4. One node lists it: see keeper.
type Absence struct {
	Key
	Release string
	Node    string    // id of the node that the agent used
	Heard   time.Time // when that node last heard from it

	Silent bool `json:",omitempty"` // the nodes have watched the agent long enough to call it silent
	Over   bool `json:",omitempty"`

	isConnected bool // this process has the agent's connections
	isNews      bool // this process has changed the record, and not told the other nodes yet
	rounds      int  // for how many rounds of Watch this process has had the record, while it reached a majority
}

const (
	absenceTime = time.Hour // how long after Heard a record is dropped
	maxAbsences = 2000      // so many fit into one poll
)

// absences are a node's copies of all Absence records. Roster.mu guards them.
type absences struct {
	all  map[Key]*Absence
	file *absenceFile // nil if the records are kept only in memory

	isFetched   bool // a majority of the nodes has told this process its records
	hasMajority bool // a majority has answered the last exchange
}

// follow brings the records up to date with the agents that are connected to the node self.
func (s *absences) follow(self string, connected Sightings, now time.Time) {
	maps.DeleteFunc(s.all, func(_ Key, a *Absence) bool { return now.Sub(a.Heard) >= absenceTime })
	for key, a := range s.all {
		agent := connected[key]
		hasLeft := agent == nil && a.isConnected
		if hasLeft || agent != nil && now.Sub(agent.Heard) < quietAfter {
			a.end()
		}
		if s.hasMajority && !a.isConnected {
			a.rounds++
			a.Silent = a.Silent || a.rounds > patientRounds
		}
	}
	var quiet []Absence
	for key, agent := range connected {
		if silence := now.Sub(agent.Heard); silence >= quietAfter && silence < absenceTime {
			quiet = append(quiet, Absence{Key: key, Release: agent.Release, Node: self, Heard: agent.Heard, isConnected: true, isNews: true})
		}
	}
	s.merge(quiet)
}

func (a *Absence) end() {
	a.isNews = a.isNews || !a.Over
	a.Over = true
}

// conclude applies the result of a doubt about a quiet agent to its record.
func (s *absences) conclude(key Key, d doubt) {
	switch a := s.all[key]; {
	case a == nil, !a.Heard.Equal(d.heard):
	case d.elsewhere:
		a.end()
	case d.confirmed && !a.Silent:
		a.Silent, a.isNews = true, true
	}
}

// isSuperseded reports whether another node has heard from an agent after the node self last did, at the time heard.
func (s *absences) isSuperseded(key Key, self string, heard time.Time) bool {
	a := s.all[key]
	switch {
	case a == nil:
		return false
	case a.Node == self:
		return a.Over && a.Heard.Equal(heard)
	}
	return !a.Over && !a.Heard.Before(heard)
}

// merge adds records to the node's own. Beyond maxAbsences, it drops those that are over, and then the oldest.
func (s *absences) merge(records []Absence) {
	for _, theirs := range records {
		switch own := s.all[theirs.Key]; {
		case own == nil, theirs.Heard.After(own.Heard):
			s.all[theirs.Key] = &theirs
		case theirs.Heard.Equal(own.Heard):
			own.Silent = own.Silent || theirs.Silent
			if theirs.Over {
				own.end() // this node may have just spread the outdated record
			}
			own.Node = min(own.Node, theirs.Node)
		}
	}
	if len(s.all) <= maxAbsences {
		return
	}
	for _, a := range slices.SortedFunc(maps.Values(s.all), compareWorth)[maxAbsences:] {
		delete(s.all, a.Key)
	}
}

// compareWorth orders records alike at all nodes, beginning with those that are most worth keeping.
func compareWorth(a, b *Absence) int {
	switch {
	case a.Over && !b.Over:
		return 1
	case b.Over && !a.Over:
		return -1
	}
	return cmp.Or(b.Heard.Compare(a.Heard), cmp.Compare(a.hash(), b.hash()))
}

// selected returns copies of the records for which wanted is true, without what only this process knows.
func (s *absences) selected(wanted func(*Absence) bool) (records []Absence) {
	for _, a := range s.all {
		if wanted(a) {
			records = append(records, Absence{Key: a.Key, Release: a.Release, Node: a.Node, Heard: a.Heard, Silent: a.Silent, Over: a.Over})
		}
	}
	return records
}

// keptBy returns the absent agents that a node lists from its records alone, because it does not see them.
func (s *absences) keptBy(cluster *status.Status, seen Sightings, now time.Time) (agents []*Sighting) {
	for key, a := range s.all {
		if seen[key] != nil || !a.isKeptBy(cluster) {
			continue
		}
		agent := &Sighting{Agent: key.agent(a.Release, a.Heard)}
		agent.State = silentState(a.Heard, now)
		if !a.Silent {
			agent.State, agent.Trouble = status.AgentUnknown, status.Unwatched
		}
		agents = append(agents, agent)
	}
	return agents
}

func (a *Absence) isKeptBy(cluster *status.Status) bool {
	return !a.Over && !a.isConnected && a.keeper(cluster) == cluster.NodeID
}

// keeper returns the id of the node that lists an absent agent: its own node or, while that is down, the first that is up.
func (a *Absence) keeper(cluster *status.Status) string {
	first := cluster.NodeID
	for _, m := range cluster.Members {
		switch {
		case !m.Self && !m.Reachable:
		case m.ID == a.Node:
			return m.ID
		default:
			first = min(first, m.ID)
		}
	}
	return first
}

// Arrived ends the absence of an agent that has just logged in. The agent may stop again before the next round of Watch.
func (r *Roster) Arrived(key Key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if a := r.absences.all[key]; a != nil {
		a.end()
	}
}

// seekAbsent ends the absences that this node lists from its records, if another node hears their agents. Only a node
// of release 0.6.0 would not end them itself.
func (r *Roster) seekAbsent(peers Peers) {
	cluster := r.membership()
	r.mu.Lock()
	kept := r.absences.selected(func(a *Absence) bool { return a.isKeptBy(&cluster) })
	r.mu.Unlock()
	if len(kept) == 0 {
		return
	}
	keys := map[uint64]Key{}
	for _, a := range kept {
		if time.Since(a.Heard) >= status.AgentSilentAfter { // any earlier, what a node has lately heard may precede the absence
			keys[a.hash()] = a.Key
		}
	}
	for _, heard := range peers.AskHeard(slices.Collect(maps.Keys(keys))) {
		for _, hash := range heard {
			r.Arrived(keys[hash])
		}
	}
}

// Share takes another node's records, and returns those that it lacks. Only a node that sends none, as after its
// start, also gets the records that are over.
func (r *Roster) Share(records []Absence) []Absence {
	theirs := map[Key]Absence{}
	for _, a := range records {
		theirs[a.Key] = a
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.absences.merge(records)
	r.absences.save()
	return r.absences.selected(func(own *Absence) bool {
		a, known := theirs[own.Key]
		if !known {
			return !own.Over || len(records) == 0
		}
		return !a.Heard.Equal(own.Heard) || a.Silent != own.Silent || a.Over != own.Over
	})
}

// fetchAbsences gets the other nodes' records as early as possible, because a node that has lost its file must not
// report that all is well. If the cluster takes longer to form, shareAbsences continues.
func (r *Roster) fetchAbsences(ctx context.Context, peers Peers) {
	const pause = 100 * time.Millisecond
	for end := time.Now().Add(watchInterval); time.Now().Before(end) && !r.shareAbsences(peers, true); {
		if !ctxtime.Sleep(ctx, pause) {
			return
		}
	}
}

// shareAbsences exchanges records with all nodes if this one has news or has just started. With repeats, it also does so
// while any absence lasts, for the sake of nodes that have missed the news. It reports whether a majority has ever answered.
func (r *Roster) shareAbsences(peers Peers, repeats bool) (isFetched bool) {
	s := &r.absences
	r.mu.Lock()
	records := s.selected(func(a *Absence) bool { return a.isNews || !a.Over })
	isDue := !s.isFetched || repeats && len(records) > 0
	for _, a := range s.all {
		isDue = isDue || a.isNews
		a.isNews = false
	}
	s.save()
	r.mu.Unlock()
	if !isDue {
		return true
	}
	replies, cluster := peers.ShareAbsences(records), r.membership()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, theirs := range replies {
		s.merge(theirs)
	}
	s.save()
	s.hasMajority = isMajority(replies, &cluster)
	s.isFetched = s.isFetched || s.hasMajority
	return s.isFetched
}
