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
	return r.GetConfiguration().Configuration().Servers // raft's GetConfiguration cannot fail
}

// Member returns the member with the given node id from raft's latest configuration, and false if there is none.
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

// IsVoter reports whether this node is a voter. It is false while a readmitted node catches up through old
// configurations, in which its former data directory is a voter.
func (g *Group) IsVoter() bool {
	server, member := g.Member(g.NodeID)
	return member && server.Suffrage == raft.Voter && !g.beforeAdmission() && AllowsDirectory(server, g.Dir.ID)
}

// OtherVoters returns the ids of all voters except this node, and how many of them form a majority together with this
// node.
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

// MemberAddress returns a member's address as the Raft configuration records it. From cluster version 3 on, that
// includes the identity of the member's data directory:
//
//	host:port#directory
//
// Raft reads the latest configuration at start, before any entry is applied, so a node knows whose votes count before
// it counts one. The suffix also keeps the addresses distinct, as Raft demands, while members swap hosts.
func MemberAddress(bus, directory string) raft.ServerAddress {
	if directory == "" {
		return raft.ServerAddress(bus)
	}
	return raft.ServerAddress(bus + "#" + directory)
}

// DirectoryOf returns the id of the data directory that the Raft configuration records for a member, or "" if it
// records none.
func DirectoryOf(server raft.Server) string {
	_, directory, _ := strings.Cut(string(server.Address), "#")
	return directory
}

// AllowsDirectory reports whether a member may run on the data directory with this id: the Raft configuration records
// either that directory for it, or none.
func AllowsDirectory(server raft.Server, directory string) bool {
	recorded := DirectoryOf(server)
	return recorded == "" || recorded == directory
}

// BusOf returns the bus address, host:port, that the Raft configuration records for a member.
func BusOf(server raft.Server) string {
	bus, _, _ := strings.Cut(string(server.Address), "#")
	return bus
}

// IsRecorded reports whether the process that sent hello h runs on the data directory that the Raft configuration
// records for its node. It is also true if none is recorded.
func (g *Group) IsRecorded(h *bus.Hello) bool {
	server, _ := g.Member(h.NodeID)
	return AllowsDirectory(server, h.Directory)
}
