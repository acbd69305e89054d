package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"holdfast/internal/release"
)

// Agent is what a node knows about one of its agents. It has at most one of the states that status.AgentState explains.
type Agent struct {
	Host, Release     string
	Silent, Gone      bool
	NotReady, Unknown bool
	Reason, Remedy    string // for NotReady and Unknown, the words of the agent's status.Trouble
	Refused           int    // number of connections that the agent has refused; 0 unless it is full
}

// Agents summarizes the agents of a node, or of the whole cluster. Its size does not depend on their number.
type Agents struct {
	Full, Silent, Gone AgentGroup // the agents in these states: see status.AgentState
	Refused            int        // number of connections that the full agents have refused

	NotReady, Unknown Troubles `json:",omitempty"` // the agents in these states

	// Releases has the agents that run another release than the node, by release. The key "" stands for agents that
	// are too old to report one. Gone agents are left out.
	Releases map[string]AgentGroup
}

// Troubles are groups of agents by the reason for their state. A node has a fixed list of reasons.
type Troubles map[string]Trouble

// Trouble is a group of agents that have the same reason for their state.
type Trouble struct {
	AgentGroup
	Remedy string
}

func (t Troubles) add(reason string, more Trouble) {
	more.add(t[reason].AgentGroup)
	t[reason] = more
}

// AgentGroup is a number of agents, with the names of their first few hosts in alphabetical order.
type AgentGroup struct {
	Count int
	Hosts []string
	More  bool // there are hosts that Hosts does not name
}

const (
	maxNamedHosts = 5
	maxReleases   = 4        // releases that a summary lists; the agents of any further ones count under otherReleases
	otherReleases = "others" // a key of Agents.Releases
)

// SummarizeAgents returns the summary of a node's agents for its Report. release is the node's own.
func SummarizeAgents(agents []Agent, release string) Agents {
	s := noAgents()
	for _, a := range agents {
		one := AgentGroup{Count: 1, Hosts: []string{a.Host}}
		switch {
		case a.Gone:
			s.Gone.add(one)
			continue
		case a.Silent:
			s.Silent.add(one)
		case a.NotReady:
			s.NotReady.add(a.Reason, Trouble{one, a.Remedy})
		case a.Unknown:
			s.Unknown.add(a.Reason, Trouble{AgentGroup: one})
		case a.Refused > 0:
			s.Full.add(one)
			s.Refused += a.Refused
		}
		if a.Release != release {
			s.addRelease(a.Release, one)
		}
	}
	return s
}

func noAgents() Agents {
	return Agents{NotReady: Troubles{}, Unknown: Troubles{}, Releases: map[string]AgentGroup{}}
}

func (s *Agents) addRelease(release string, agents AgentGroup) {
	if _, listed := s.Releases[release]; !listed && len(s.Releases) >= maxReleases {
		release = otherReleases
	}
	group := s.Releases[release]
	group.add(agents)
	s.Releases[release] = group
}

func (g *AgentGroup) add(other AgentGroup) {
	hosts := slices.Concat(g.Hosts, other.Hosts)
	slices.Sort(hosts)
	hosts = slices.Compact(hosts)
	g.Count += other.Count
	g.Hosts = hosts[:min(len(hosts), maxNamedHosts)]
	g.More = g.More || other.More || len(hosts) > maxNamedHosts
}

// subject returns the beginning of a sentence about the group, such as "The agent on a" or "7 agents, on a, b and other
// hosts,". It ends with the singular or the plural form of a verb.
func (g AgentGroup) subject(singular, plural string) string {
	hosts := strings.Join(g.Hosts, ", ")
	if g.More {
		hosts += " and other hosts"
	}
	if g.Count == 1 {
		return fmt.Sprintf("The agent on %s %s", hosts, singular)
	}
	return fmt.Sprintf("%d agents, on %s, %s", g.Count, hosts, plural)
}

// because returns a sentence about the group that ends with a reason.
func (g AgentGroup) because(singular, plural, reason string) string {
	if g.Count == 1 {
		return fmt.Sprintf("%s: %s.", g.subject(singular, plural), reason)
	}
	return fmt.Sprintf("%s, each for this reason: %s.", g.subject(singular, plural), reason)
}

// fleet adds up the summaries of all members.
func (f *Facts) fleet() Agents {
	all := noAgents()
	for _, m := range f.Members {
		all.Full.add(m.Agents.Full)
		all.Silent.add(m.Agents.Silent)
		all.Gone.add(m.Agents.Gone)
		all.Refused += m.Agents.Refused
		for reason, trouble := range m.Agents.NotReady {
			all.NotReady.add(reason, trouble)
		}
		for reason, trouble := range m.Agents.Unknown {
			all.Unknown.add(reason, trouble)
		}
		for _, release := range slices.Sorted(maps.Keys(m.Agents.Releases)) {
			all.addRelease(release, m.Agents.Releases[release])
		}
	}
	return all
}

// checkAgents reports agents that are not ready, full or silent. It only warns, because the cluster still serves all other
// hosts, and an agent needs no login to say that it is not ready.
func (e *examination) checkAgents() {
	const see = " See docs/operate/agents.md#the-health-of-all-agents."
	fleet := e.fleet()
	for _, reason := range slices.Sorted(maps.Keys(fleet.NotReady)) {
		trouble := fleet.NotReady[reason]
		e.warn(AgentNotReady, "", trouble.Remedy+see, "%s", trouble.because("cannot serve", "cannot serve", reason))
	}
	if fleet.Full.Count > 0 {
		e.warn(AgentFull, "", "Check whether the application leaks connections. If it needs them, raise the agent's max-clients."+see,
			"%s reached max-clients. Refused connections: %d.", fleet.Full.subject("has", "have"), fleet.Refused)
	}
	if fleet.Silent.Count > 0 {
		e.warn(AgentSilent, "", "Check the host, its network and firewall, and the agent's log. If the host was removed, this ends after ten minutes."+see,
			"%s stopped contacting the nodes without disconnecting.", fleet.Silent.subject("has", "have"))
	}
}

// checkClients reports a node that turns its clients away or keeps them waiting, which the test write does not notice.
func (e *examination) checkClients(m Member) {
	if m.Paused {
		e.critical(WriteFailed, m.ID, "Send CLIENT UNPAUSE to that node, or wait for the end of the pause.", "CLIENT PAUSE holds back the clients of %s.", m.ID)
	}
	if m.CannotAccept {
		e.warn(MaxClientsReached, m.ID, "Its log has the error. Raise the limit of open files of the node or its host.",
			"%s cannot accept connections, and has probably run out of file descriptors.", m.ID)
	}
	if m.RefusedClients > 0 {
		e.warn(MaxClientsReached, m.ID, "CLIENT LIST there shows who holds the connections. If they are needed, raise maxclients.",
			"%s has reached maxclients. Refused connections: %d.", m.ID, m.RefusedClients)
	}
}

// otherRelease says in a sentence that the group runs the release of a key of Agents.Releases.
func (g AgentGroup) otherRelease(name string) string {
	if name == otherReleases {
		name = "various others"
	}
	return g.subject("runs another release than its node", "run another release than their nodes") + ": " + release.Name(name) + "."
}

// AgentHints names the agents that run another release than their node, except the older ones that Upgrade lists, those
// whose state is unknown, and those that are gone. None is a finding, because releases differ in every upgrade, and hosts
// are removed on purpose.
func (f *Facts) AgentHints() (hints []string) {
	fleet := f.fleet()
	for _, name := range slices.Sorted(maps.Keys(fleet.Releases)) {
		if !release.Older(name, f.newestRelease()) {
			hints = append(hints, fleet.Releases[name].otherRelease(name))
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(fleet.Unknown)) {
		hints = append(hints, fleet.Unknown[reason].because("is in an unknown state", "are in an unknown state", reason))
	}
	if fleet.Gone.Count > 0 {
		hints = append(hints, fleet.Gone.subject("has", "have")+" been silent for over ten minutes, as after the removal of a host.")
	}
	return hints
}
