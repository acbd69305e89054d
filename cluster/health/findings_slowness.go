package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"holdfast/internal/timetext"
)

// Resource is what a node can be slow in.
type Resource string

// The resources whose speed each node watches.
const (
	Disk      Resource = "disk"
	Network   Resource = "network"
	Processor Resource = "processor"
)

// Slowness says that a resource is slow at one node, or was a moment ago. Unlike a Limp, it is judged by absolute limits
// and not against the other nodes.
type Slowness struct {
	Resource Resource
	Takes    time.Duration // recent time of a log write, of a round trip to a majority, or of the wait for a processor
	Usual    time.Duration // the usual round trip; 0 for the other resources
	Calm     time.Duration // for how long the resource has been fast again; 0 while it is slow
	Greedy   Greedy
}

// Greedy is the ACL user that causes most of a heavy load. The zero value means that there is none.
type Greedy struct {
	User  string
	Share float64 // the user's part of the cluster's load, from 0 to 1
}

// Load is the recent load that a node's clients and agents cause, as an estimate of the processors that it keeps busy.
type Load struct {
	Total  float64
	ByUser map[string]float64 // the few ACL users with the highest load
}

const (
	heavyLoad   = 0.1     // processors; a lighter load explains no slowness, whoever causes it
	greedyShare = 2.0 / 3 // part of the load from which its user is named
)

// FindGreedy returns the ACL user that causes most of the load at all the given nodes together, if that user's load is
// heavy.
func FindGreedy(nodes []Load) Greedy {
	total, byUser := 0.0, map[string]float64{}
	for _, node := range nodes {
		total += node.Total
		for user, load := range node.ByUser {
			byUser[user] += load
		}
	}
	for _, user := range slices.Sorted(maps.Keys(byUser)) {
		if load := byUser[user]; load >= heavyLoad && load >= greedyShare*total {
			return Greedy{user, load / max(total, load)}
		}
	}
	return Greedy{}
}

// slowTexts has the cause and the words for a slow Resource.
type slowTexts struct {
	cause                   Cause
	subject, state, measure string
	remedy                  string
}

func (r Resource) texts() slowTexts {
	switch r {
	case Disk:
		return slowTexts{DisksSlow, "The disk", "slow", "a write to the log",
			"Check what else uses the disks, and whether the volumes are throttled."}
	case Network:
		return slowTexts{NetworkSlow, "The network", "slow", "a round trip to a majority",
			"Check the network between the nodes for delay, loss and bandwidth."}
	}
	return slowTexts{ProcessorSlow, "The processor", "overloaded", "waiting for it",
		"Check the hosts' CPU load and quotas, and the load by ACL user in the console."}
}

// Describe returns whole sentences about the slowness. nodes has the ids of the nodes at which it was measured.
func (s Slowness) Describe(nodes ...string) string {
	t, at := s.Resource.texts(), strings.Join(nodes, ", ")
	is, takes, causes := "is", "takes", "causes"
	if s.Calm > 0 {
		is, takes, causes = "was", "took", "caused"
		at += " until " + timetext.Duration(s.Calm) + " ago"
	}
	text := fmt.Sprintf("%s %s %s at %s: %s %s about %s", t.subject, is, t.state, at, t.measure, takes, timetext.Duration(s.Takes))
	if s.Usual > 0 {
		text += fmt.Sprintf(", and usually %v", s.Usual.Round(10*time.Microsecond))
	}
	if s.Greedy.User != "" {
		text += fmt.Sprintf(". The ACL user %.100q %s %.0f%% of the load", s.Greedy.User, causes, 100*s.Greedy.Share)
	}
	return text + "."
}

// checkSlowness reports each resource whose slowness clients cannot avoid. A slow minority is left to checkDegraded.
func (e *examination) checkSlowness() {
	for _, resource := range []Resource{Processor, Disk, Network} {
		slow := map[string]Slowness{}
		for _, m := range e.Members {
			if i := slices.IndexFunc(m.Slow, func(s Slowness) bool { return s.Resource == resource }); i >= 0 {
				slow[m.ID] = m.Slow[i]
			}
		}
		if e.slowsClients(resource, slow) {
			e.warnOfSlowness(slow)
		}
	}
}

// slowsClients reports whether a resource, which is slow at the given nodes, leaves no fast majority. A single processor
// suffices if load is the cause, because that would follow the leadership or the greedy application to any other node.
func (e *examination) slowsClients(resource Resource, slow map[string]Slowness) bool {
	for id, s := range slow {
		isDegraded := slices.ContainsFunc(e.degraded(), func(l Limp) bool { return l.Node == id && l.Peer == "" })
		if resource == Processor && (s.Greedy.User != "" || id == e.Leader && !isDegraded) {
			return true
		}
	}
	fast := e.voters(func(m Member) bool {
		_, isSlow := slow[m.ID]
		return m.Answers && !isSlow
	})
	return len(fast) < e.quorum() && len(fast) < len(e.voters(answers))
}

// warnOfSlowness adds one finding for the nodes in slow, with the figures of the node where it is most recent and worst.
func (e *examination) warnOfSlowness(slow map[string]Slowness) {
	nodes := slices.Sorted(maps.Keys(slow))
	worst := slow[slices.MinFunc(nodes, func(a, b string) int {
		return cmp.Or(cmp.Compare(slow[a].Calm, slow[b].Calm), cmp.Compare(slow[b].Takes, slow[a].Takes))
	})]
	for _, id := range nodes {
		worst.Greedy = cmp.Or(worst.Greedy, slow[id].Greedy)
	}
	t := worst.Resource.texts()
	if worst.Greedy.User != "" {
		t.remedy = "Check whether that application's load is intended; SLOWLOG GET shows its slow commands. " + t.remedy
	}
	e.warnings = append(e.warnings, Finding{Level: Warning, Cause: t.cause, Summary: worst.Describe(nodes...), Remedy: t.remedy, User: worst.Greedy.User})
}
