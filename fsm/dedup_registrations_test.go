package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"holdfast/test/kit/need"
)

// registerMany tries to register count new names under each prefix in turn, with one nonce for each prefix. It returns
// how many were accepted.
func (m *versioned) registerMany(count int, prefixes ...string) (accepted int) {
	before := m.Registrations()
	for range count {
		for _, prefix := range prefixes {
			index := m.Index() + 1
			name := fmt.Sprintf("%s%064d", prefix, index)
			m.Apply(index, Stamp(AppendRegistration(nil, m.now, name, uint64(2+len(prefix)), 0), m.v))
		}
	}
	return m.Registrations() - before
}

// sendAs applies commands, whose words are separated by |, as the requests of an incarnation.
func (m *versioned) sendAs(incarnation uint64, lines ...string) {
	for _, line := range lines {
		index := m.Index() + 1
		section := Section{Incarnation: incarnation, LowWater: index - 1, Count: 1, Requests: AppendRequest(nil, index, requestOf(line))}
		m.Apply(index, Stamp(AppendEntry(nil, m.now, 1, []Section{section}), m.v))
	}
}

// One ACL user has room for 5,000 agents with three credentials each, and for as many dead ones. A user that registers
// without end leaves room for another's fleet, and the full table survives a snapshot.
func TestRoomForFleets(t *testing.T) {
	const fleet = 5000
	m := newVersioned(VersionFleets)
	if got := m.registerMany(6*fleet, AgentPrefix, TicketPrefix); got != 12*fleet || m.Agents() != 6*fleet {
		t.Errorf("%d registrations were accepted, and %d are agents", got, m.Agents())
	}
	if got := m.registerMany(2*fleet, AgentPrefix, TicketPrefix); got > 2*fleet {
		t.Errorf("the user has got %d more registrations", got)
	}
	if got := m.registerMany(2*fleet, AgentPrefix+"b", TicketPrefix+"b"); got != 4*fleet {
		t.Errorf("another user has got %d registrations", got)
	}
	var file bytes.Buffer
	if _, err := m.Snapshot().WriteTo(&file); err != nil {
		t.Fatal(err)
	}
	restored := New()
	if err := restored.Restore(&file); err != nil {
		t.Fatal(err)
	}
	if restored.Agents() != m.Agents() || !maps.Equal(restored.RegisteredNodes(), m.RegisteredNodes()) {
		t.Errorf("%d of %d agents were restored", restored.Agents(), m.Agents())
	}
	if got := restored.RegisteredMembers(); !slices.Equal(got, []string{"n1"}) {
		t.Errorf("the members are %.100q", got)
	}
}

// An agent's life, from its registration through watched keys and blocked clients to its departure, allocates as much
// among 5,000 agents as among 50, and leaves nothing behind.
func TestAgentCostsTheSameInAnyFleet(t *testing.T) {
	start := func(m *versioned) (incarnation uint64) {
		m.registerMany(1, AgentPrefix)
		incarnation = m.Index()
		own := fmt.Sprint("list", incarnation)
		m.sendAs(incarnation, "WATCH|1|k", "AWAIT|2|BLPOP|jobs|0", "AWAIT|3|BLPOP|"+own+"|0", "RPUSH|"+own+"|x")
		return incarnation
	}
	cost := func(fleet int) uint64 {
		m := newVersioned(VersionFleets)
		for range fleet {
			start(m)
		}
		costs := make([]uint64, 21)
		for i := range costs {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			incarnation, served := start(m), 0
			m.EachServed(incarnation, func(uint64, Reply) { served++ })
			waiting := m.WaitersOf(incarnation)
			m.Apply(m.Index()+1, AppendDeparture(nil, m.now, m.RegisteredAs(incarnation)))
			runtime.ReadMemStats(&after)
			costs[i] = after.TotalAlloc - before.TotalAlloc
			if served != 1 || waiting != 1 {
				t.Fatalf("the agent has %d served and %d blocked clients", served, waiting)
			}
		}
		var all []string
		m.EachAgent(func(name string, _ uint64) { all = append(all, name) })
		m.Apply(m.Index()+1, Stamp(AppendDepartures(nil, m.now+10_000, all), m.v))
		for range 3 {
			m.Apply(m.Index()+1, AppendEntry(nil, m.Clock()+10_000, 1, nil))
		}
		left := []int{m.Agents(), m.dedup.bytes, len(m.dedup.groups) - 1, len(m.watches.clients), len(m.waiters.byIncarnation), m.waiters.served.bytes()}
		if len(all) != fleet || slices.Max(left) > 0 {
			t.Errorf("%d of %d agents have departed, and left %v behind", len(all), fleet, left)
		}
		return slices.Min(costs) // the others include the growth of maps, and the allocations of other goroutines
	}
	if small, large := cost(50), cost(5000); large > 2*small {
		t.Errorf("an agent allocates %d bytes among 50, and %d among 5,000", small, large)
	}
}

// The table's heaps choose the registration that a scan of all would choose.
func TestLargestRegistration(t *testing.T) {
	seed := need.Seed(t)
	random := rand.New(rand.NewPCG(seed, 0))
	c := newDedupTable()
	for index := range uint64(need.Count(5000, 500_000)) {
		name := fmt.Sprint(AgentPrefix, random.IntN(20))
		switch s, choice := c.byNode(name), random.IntN(20); {
		case s == nil:
			c.register(index+1, name, random.Uint64N(3), 0, LatestVersion)
		case choice == 0 && len(c.ids) > 1:
			c.drop(name)
		case choice < 8:
			s.raiseLowWater(index - random.Uint64N(min(index, 50)))
		default:
			s.retain(retainedReply{seq: index + 1, reply: make(Reply, 64*random.IntN(2))})
		}
		ofNonce := map[uint64]int{}
		for _, s := range c.ids {
			ofNonce[s.nonce] += s.bytes
		}
		bySize := func(a, b *registration) int { return cmp.Or(cmp.Compare(a.bytes, b.bytes), cmp.Compare(b.id, a.id)) }
		byUser := func(a, b *registration) int {
			return cmp.Or(cmp.Compare(ofNonce[a.nonce], ofNonce[b.nonce]), bySize(a, b))
		}
		all := slices.Collect(maps.Values(c.ids))
		if c.largest(VersionFleets-1) != slices.MaxFunc(all, bySize) || c.largest(VersionFleets) != slices.MaxFunc(all, byUser) {
			t.Fatalf("seed %d, step %d: the wrong registration would lose replies", seed, index)
		}
	}
}

// fleetCases are the cases of TestEntriesKeepTheirRules for VersionFleets.
func fleetCases() []ruleCase {
	return []ruleCase{
		{"VersionFleets", func(m *versioned) string { return fmt.Sprint(m.registerMany(5000, AgentPrefix)) }, "4096", "5000"},
		{"VersionFleets", func(m *versioned) string {
			return fmt.Sprint(CheckEntry(Stamp(AppendDepartures(nil, m.now, []string{"a", "b"}), m.v)) == nil)
		}, "false", "true"},
		{"VersionFleets", func(m *versioned) string { // one user's many short replies exceed the limit, while a node has a long one
			m.do("CONFIG|SET|maxmemory|8388608;SET|short|" + strings.Repeat("x", 10_000) + ";SET|long|" + strings.Repeat("x", 20_000) + ";GETEX|long")
			for range 300 {
				m.registerMany(1, AgentPrefix)
				m.sendAs(m.Index(), "GETEX|short")
			}
			return fmt.Sprint(m.RetainedBytes(1) > 0)
		}, "false", "true"},
	}
}
