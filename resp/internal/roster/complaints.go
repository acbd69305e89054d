package roster

import (
	"time"

	"holdfast/cluster/status"
)

// complaint is an agent's report that it is not ready, from a connection that may never log in. Such connections are
// short, so the node keeps the report for complaintTime.
//
// Anybody who reaches the client port can send one. Complaints are therefore limited in number, concern only an agent at
// the sender's own IP address, and count for nothing while that agent works at any node.
type complaint struct {
	release string
	trouble status.Trouble
	at      time.Time
}

const (
	complaintTime = 30 * time.Second // an agent that cannot log in connects at least twice as often
	maxComplaints = 1000
)

// Complain records that an agent has said why it is not ready.
func (r *Roster) Complain(key Key, release string, trouble status.Trouble) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, known := r.complaints[key]; known || len(r.complaints) < maxComplaints {
		r.complaints[key] = complaint{release, trouble, time.Now()}
	}
}

// addComplaints adds the complaints to the agents that are logged in, and drops those that have ended. The caller holds
// r.mu.
func (r *Roster) addComplaints(seen Sightings, now time.Time) {
	for key, c := range r.complaints {
		a := seen[key]
		if now.Sub(c.at) >= complaintTime || a != nil && a.Works && a.Heard.After(c.at) {
			delete(r.complaints, key)
			continue
		}
		if a == nil {
			a = &Sighting{}
			seen[key] = a
		}
		if a.Works {
			continue
		}
		if c.at.After(a.Heard) {
			a.Agent = key.agent(c.release, c.at)
		}
		a.Trouble = c.trouble
	}
}
