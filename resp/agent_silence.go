package resp

import (
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strings"
	"time"

	"holdfast/cluster/status"
)

// silences has the agents that WatchAgents has found silent at this node. It is never changed once it is published.
type silences map[agentKey]silence

type silence struct {
	since time.Time // when this node last heard from the agent
	moved bool      // another node has heard from the agent since, so only its connections to this one are dead
}

// of returns the record of an agent's silence, unless the agent has sent something since. s may be nil.
func (s *silences) of(key agentKey, a *connectedAgent) (_ silence, found bool) {
	if s == nil {
		return silence{}, false
	}
	silence, found := (*s)[key]
	return silence, found && !a.Heard.After(silence.since)
}

const agentWatchInterval = 5 * time.Second

// WatchAgents finds the agents that have fallen silent without closing their connections, until ctx ends. It adds no
// log entry, and sends nothing while all agents work. ask has to call HeardAgents at all nodes, and return their results.
//
//  1. An agent must look silent in two consecutive rounds, and so for at least status.AgentSilentAfter. Otherwise a
//     node that was frozen itself, or whose clock has jumped, would blame all its agents.
//  2. The node asks the others whether they hear the agent. If a firewall cuts an agent off from one node, the agent
//     fails over and works, but that node never sees its connections close.
func (s *Server) WatchAgents(ctx context.Context, ask func(hashes []uint64) []uint64) {
	var quiet map[agentKey]*connectedAgent // the agents that looked silent in the last round
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(agentWatchInterval):
		}
		now, earlier := time.Now(), quiet
		quiet = s.connectedAgents(now)
		maps.DeleteFunc(quiet, func(_ agentKey, a *connectedAgent) bool { return !a.isQuiet(now) })
		silent := maps.Clone(quiet)
		maps.DeleteFunc(silent, func(key agentKey, a *connectedAgent) bool {
			return earlier[key] == nil || a.Heard.After(earlier[key].Heard)
		})
		s.recordSilences(silent, ask)
	}
}

// isQuiet reports whether an agent will count as silent if it has still sent nothing in the next round of WatchAgents.
func (a *connectedAgent) isQuiet(now time.Time) bool {
	return now.Sub(a.Heard) >= status.AgentSilentAfter-agentWatchInterval
}

// recordSilences finds out which of the agents that are silent here have moved to other nodes, publishes the result, and
// logs the agents that have newly fallen silent.
func (s *Server) recordSilences(silent map[agentKey]*connectedAgent, ask func(hashes []uint64) []uint64) {
	before, after := s.silences.Load(), silences{}
	var question []uint64
	for key, a := range silent {
		if known, found := before.of(key, a); found && known.moved {
			after[key] = known
		} else {
			question = append(question, key.hash())
		}
	}
	var heard map[uint64]bool
	if len(question) > 0 {
		heard = setOfHashes(ask(question))
	}
	var hosts []string
	for key, a := range silent {
		moved := after[key].moved || heard[key.hash()]
		after[key] = silence{a.Heard, moved}
		if _, found := before.of(key, a); !found && !moved {
			hosts = append(hosts, a.Host())
		}
	}
	s.silences.Store(&after)
	if len(hosts) > 0 {
		slices.Sort(hosts)
		s.log.Warn("agents have fallen silent", "agents", len(hosts), "hosts", strings.Join(hosts[:min(len(hosts), 10)], ","))
	}
}

// HeardAgents returns those of the agents with the given hashes that this node has lately heard from.
func (s *Server) HeardAgents(hashes []uint64) (heard []uint64) {
	asked, now := setOfHashes(hashes), time.Now()
	for key, a := range s.connectedAgents(now) {
		if hash := key.hash(); asked[hash] && !a.isQuiet(now) {
			heard = append(heard, hash)
		}
	}
	return heard
}

// hash returns the short form of an agent's identity that nodes exchange.
func (k agentKey) hash() uint64 {
	h := fnv.New64a()
	fmt.Fprintln(h, k.ip, k.name, k.port)
	return h.Sum64()
}

func setOfHashes(hashes []uint64) map[uint64]bool {
	set := map[uint64]bool{}
	for _, hash := range hashes {
		set[hash] = true
	}
	return set
}
