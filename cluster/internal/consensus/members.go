package consensus

import (
	"strings"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
)

// Members returns the members of the cluster as raft on this node knows them, with the latest
// change even if it is not committed yet. There are none until this node is a member.
func (g *Group) Members() []raft.Server {
	r := g.Raft()
	if r == nil {
		return nil
	}
	return r.GetConfiguration().Configuration().Servers // it cannot fail
}

// Member returns the member with an id.
func (g *Group) Member(id string) (raft.Server, bool) {
	for _, server := range g.Members() {
		if string(server.ID) == id {
			return server, true
		}
	}
	return raft.Server{}, false
}

// MemberIDs returns the ids of all members.
func (g *Group) MemberIDs() (ids []string) {
	for _, server := range g.Members() {
		ids = append(ids, string(server.ID))
	}
	return ids
}

// IsMember reports whether a node is a voter or a non-voter.
func (g *Group) IsMember(id string) bool {
	_, found := g.Member(id)
	return found
}

// IsVoter reports whether this node is a voter. While it catches up after a readmission, it reads old
// configurations, in which its former directory is one.
func (g *Group) IsVoter() bool {
	server, member := g.Member(g.NodeID)
	return member && server.Suffrage == raft.Voter && !g.beforeAdmission() && AllowsDirectory(server, g.Dir.ID)
}

// OtherVoters returns the voters except this node, and how many of them make a majority together
// with it.
func (g *Group) OtherVoters() (others []string, need int) {
	voters := 0
	for _, server := range g.Members() {
		if server.Suffrage != raft.Voter {
			continue
		}
		voters++
		if string(server.ID) != g.NodeID {
			others = append(others, string(server.ID))
		}
	}
	return others, voters / 2
}

// MemberAddress returns what the configuration records.
// From cluster version 3 on, a member's address in the Raft configuration also records the identity
// of its data directory:
//
//	host:port#directory
//
// Raft reads the latest configuration at start, before any entry is applied, so a node knows whose
// votes count before it counts one. The suffix also keeps the addresses distinct, as Raft demands,
// while members swap hosts.
func MemberAddress(bus, directory string) raft.ServerAddress {
	if directory == "" {
		return raft.ServerAddress(bus)
	}
	return raft.ServerAddress(bus + "#" + directory)
}

// DirectoryOf returns the directory that the configuration records for a member, or "".
func DirectoryOf(server raft.Server) string {
	_, directory, _ := strings.Cut(string(server.Address), "#")
	return directory
}

// AllowsDirectory reports whether the configuration records this directory for a member, or none.
func AllowsDirectory(server raft.Server, directory string) bool {
	recorded := DirectoryOf(server)
	return recorded == "" || recorded == directory
}

// BusOf returns the host:port that the configuration records for a member.
func BusOf(server raft.Server) string {
	bus, _, _ := strings.Cut(string(server.Address), "#")
	return bus
}

// IsRecorded reports whether the configuration has no other directory for a node than that in h.
func (g *Group) IsRecorded(h *bus.Hello) bool {
	server, _ := g.Member(h.NodeID)
	return AllowsDirectory(server, h.Directory)
}
