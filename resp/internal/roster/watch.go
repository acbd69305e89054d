package roster

import (
	"context"
	"slices"
	"strings"
	"time"

	"holdfast/cluster/status"
)

// Peers lets a node reach the rosters of all nodes, including its own. Each method returns the answers that have arrived
// in time, by node id.
type Peers interface {
	AskHeard(hashes []uint64) map[string][]uint64          // calls Roster.Heard
	ShareAbsences(absences []Absence) map[string][]Absence // calls Roster.Share
}

const (
	watchInterval = 2 * time.Second
	repeatRounds  = 3 // after so many rounds, a node repeats a question to which it has nothing to add

	// quietAfter is how long an agent may send nothing before the nodes keep an Absence. Its health checks are at most
	// 1.5 s apart.
	quietAfter = 3 * time.Second

	// minQuietRounds is in how many consecutive rounds an agent must have been quiet to count as silent. Otherwise a node
	// that was frozen itself, or whose clock has jumped, would blame all its agents.
	minQuietRounds = 3

	// patientRounds is the number of rounds that last status.AgentSilentAfter.
	patientRounds = int((status.AgentSilentAfter + watchInterval - 1) / watchInterval)
)

// doubt is what Watch has found out about an agent that does not work at this node. The agent is either quiet, or a
// stray: one that contacts the node without using it, as it does at all nodes while it can use none.
type doubt struct {
	isQuiet bool
	heard   time.Time // when the node last heard from the agent
	rounds  int       // for how many consecutive rounds the doubt has lasted

	asked          bool // the node has asked the others about the agent
	elsewhere      bool // another node lists the agent
	worksElsewhere bool // another node hears the agent, and does not call it a stray
	confirmed      bool // the doubt has lasted long enough, and a majority of the nodes has not dispelled it
}

// concerns reports whether the doubt decides the state of an agent that looks like a now.
func (d doubt) concerns(a *Sighting) bool {
	if d.isQuiet {
		return d.asked && !a.Heard.After(d.heard)
	}
	return d.asked && !a.Works
}

// isRipe reports whether the doubt is worth a question to the other nodes. Every failover makes an agent a stray for a moment.
func (d doubt) isRipe(a *Sighting, now time.Time) bool {
	if d.isQuiet {
		return d.rounds >= minQuietRounds && now.Sub(d.heard) >= status.AgentSilentAfter
	}
	return d.rounds > 1 || a.Trouble != ""
}

// Watch examines the agents that do not work at this node, and keeps the absences, until ctx ends. ctx must end before
// the node closes its connections, or their agents would seem to have left.
func (r *Roster) Watch(ctx context.Context, peers Peers) {
	r.fetchAbsences(ctx, peers)
	ticker := time.NewTicker(watchInterval)
	defer ticker.Stop()
	for round := 1; ; round++ {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		now := time.Now()
		connected := r.connected(now)
		if ctx.Err() != nil {
			return
		}
		repeats := round%repeatRounds == 0
		r.examine(connected, now, peers, repeats)
		if repeats {
			r.seekAbsent(peers)
		}
		r.shareAbsences(peers, repeats)
	}
}

// examine runs one round of Watch.
func (r *Roster) examine(seen Sightings, now time.Time, peers Peers, repeats bool) {
	cluster := r.membership()
	r.mu.Lock()
	r.absences.follow(cluster.NodeID, seen, now)
	r.addComplaints(seen, now)
	doubts, open := r.findDoubts(cluster.NodeID, seen, now)
	r.mu.Unlock()

	var silent []string
	if len(open) > 0 && (repeats || slices.ContainsFunc(open, func(key Key) bool { return !doubts[key].asked })) {
		answers := ask(peers, open, doubts, &cluster)
		for _, key := range open {
			before := doubts[key]
			doubts[key] = answers.settle(key, before)
			if before.isQuiet && !before.confirmed && doubts[key].confirmed {
				silent = append(silent, seen[key].Host())
			}
		}
	}
	r.publish(doubts)
	if len(silent) > 0 {
		slices.Sort(silent)
		r.log.Warn("agents have fallen silent", "agents", len(silent), "hosts", strings.Join(silent[:min(len(silent), 10)], ","))
	}
}

// findDoubts returns the doubts of a new round, and the agents about which the other nodes may know more. The caller
// holds r.mu.
func (r *Roster) findDoubts(self string, seen Sightings, now time.Time) (doubts map[Key]doubt, open []Key) {
	doubts = map[Key]doubt{}
	for key, a := range seen {
		_, complains := r.complaints[key]
		isQuiet := now.Sub(a.Heard) >= RecentTime && !complains
		if a.Works && !isQuiet {
			continue
		}
		d := r.doubts[key]
		if d.isQuiet != isQuiet || isQuiet && a.Heard.After(d.heard) {
			d = doubt{isQuiet: isQuiet}
		}
		d.heard = a.Heard
		d.rounds++
		if isQuiet && r.absences.isSuperseded(key, self, a.Heard) {
			d.asked, d.elsewhere = true, true
		}
		doubts[key] = d
		if hasMoved := isQuiet && d.elsewhere; !hasMoved && d.isRipe(a, now) {
			open = append(open, key)
		}
	}
	return doubts, open
}

// publish makes the doubts of a round count, and passes their results on to the complaints and the absences.
func (r *Roster) publish(doubts map[Key]doubt) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.doubts = doubts
	for key, d := range doubts {
		if d.isQuiet {
			r.absences.conclude(key, d)
		} else if d.worksElsewhere {
			delete(r.complaints, key)
		}
	}
}

// strayMark turns the hash of an agent into the question whether it is a stray. A node of release 0.6.0 knows no such
// hash, so every agent that it hears seems to work there.
const strayMark = 0x9e3779b97f4a7c15

// Heard returns those of the hashes that stand for an agent that this node has lately heard from, and those that stand
// for a stray if they have the strayMark.
func (r *Roster) Heard(hashes []uint64) (heard []uint64) {
	asked, now := setOf(hashes), time.Now()
	seen := r.connected(now)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.addComplaints(seen, now)
	for key, a := range seen {
		_, complains := r.complaints[key]
		hash := key.hash()
		if !asked[hash] || now.Sub(a.Heard) >= RecentTime && !complains {
			continue
		}
		heard = append(heard, hash)
		if !a.Works && asked[hash^strayMark] {
			heard = append(heard, hash^strayMark)
		}
	}
	return heard
}

// answers are the results of Roster.Heard at the other nodes.
type answers struct {
	self       string
	byNode     map[string]map[uint64]bool
	isMajority bool // with this node, a majority of the voters has answered
}

func ask(peers Peers, keys []Key, doubts map[Key]doubt, cluster *status.Status) answers {
	var hashes []uint64
	for _, key := range keys {
		hashes = append(hashes, key.hash())
		if !doubts[key].isQuiet {
			hashes = append(hashes, key.hash()^strayMark)
		}
	}
	replies := peers.AskHeard(hashes)
	a := answers{self: cluster.NodeID, byNode: map[string]map[uint64]bool{}, isMajority: isMajority(replies, cluster)}
	for id, heard := range replies {
		if id != a.self {
			a.byNode[id] = setOf(heard)
		}
	}
	return a
}

// settle returns a doubt with what the answers say about its agent. If a firewall cuts an agent off from one node, the
// agent fails over and works, but that node never sees its connections close. A stray is listed by the first of the
// nodes that it contacts.
func (a answers) settle(key Key, d doubt) doubt {
	d.asked, d.elsewhere, d.worksElsewhere = true, false, false
	hash := key.hash()
	for id, heard := range a.byNode {
		works := heard[hash] && !heard[hash^strayMark]
		d.worksElsewhere = d.worksElsewhere || works
		d.elsewhere = d.elsewhere || works || heard[hash] && id < a.self
	}
	hasLasted := d.isQuiet || d.rounds >= patientRounds
	d.confirmed = !d.elsewhere && (d.confirmed || hasLasted && a.isMajority)
	return d
}

// isMajority reports whether most voters are among the nodes that have replied.
func isMajority[Reply any](replies map[string]Reply, cluster *status.Status) bool {
	lead := 0
	for _, m := range cluster.Members {
		switch _, replied := replies[m.ID]; {
		case !m.Voter:
		case replied:
			lead++
		default:
			lead--
		}
	}
	return lead > 0
}

func setOf(hashes []uint64) map[uint64]bool {
	set := map[uint64]bool{}
	for _, hash := range hashes {
		set[hash] = true
	}
	return set
}
