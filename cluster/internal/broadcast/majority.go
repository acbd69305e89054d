package broadcast

import (
	"slices"

	"github.com/hashicorp/raft"
)

// isMajority reports whether this node and those with the given ids include a majority of the voters.
func (b *Broadcaster) isMajority(ids []string) bool {
	among, voters := b.countVoters(ids)
	return 2*among > voters
}

// meetsEveryMajority reports whether this node and those with the given ids have a voter in common with every majority. Of an
// even number of voters, half are enough for that.
func (b *Broadcaster) meetsEveryMajority(ids []string) bool {
	among, voters := b.countVoters(ids)
	return among > 0 && 2*among >= voters
}

// othersMeetEveryMajority is meetsEveryMajority without this node.
func (b *Broadcaster) othersMeetEveryMajority(ids []string) bool {
	among, voters := b.countVoters(ids)
	own, _ := b.countVoters(nil)
	return among > own && 2*(among-own) >= voters
}

// countVoters returns how many voters are this node or have one of the ids, and how many there are. A node that is not a member
// yet knows of none.
func (b *Broadcaster) countVoters(ids []string) (among, voters int) {
	for _, server := range b.Group.Members() {
		if server.Suffrage != raft.Voter {
			continue
		}
		voters++
		if id := string(server.ID); id == b.NodeID || slices.Contains(ids, id) {
			among++
		}
	}
	return among, voters
}
