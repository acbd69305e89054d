// Package rpc numbers the messages between nodes, so that no two parts choose the same number. The part that sends a
// message also encodes it, and registers its handler with the bus.
package rpc

// These are the kinds of RPCs, each with its request and response.
// Releases mix during an upgrade, so kind numbers and field order never change. A new kind goes last.
const (
	Propose            byte = iota + 1 // batch -> replies: see propose.AppendBatch, propose.appendAnswer
	Read                               // limit, calls -> replies
	ReadIndex                          // -> index, now
	Term                               // -> term, last index
	LogState                           // -> log state: term, last term, last index, applied, campaigning, unfit | unheard members
	FinalLog                           // boot of a dead process -> log state, with all that the process has sent
	Silent                             // leader, term -> log state, if the leader is silent
	Registered                         // node id -> incarnation, nonce
	Register                           // node id, nonce, incarnation to replace -> nothing
	Join                               // hello -> cluster id
	Promise                            // node id -> whether the promise is given
	Campaign                           // leader that is gone, term -> whether the node stands for election
	Lead                               // node id -> nothing, once that node has been given leadership
	Forget                             // node id -> nothing, once that node is no member
	Disk                               // -> full, stalled, microseconds of a typical write, term if the node leads
	LogAfterProbe                      // -> log state, once a write has reached the disk
	Broadcast                          // message for the listener -> the listener's answer
	Digest                             // index of a check entry -> digest
	Verdict                            // check -> nothing
	Clock                              // -> the node's own clock
	Users                              // -> index | lines of ACL LIST as of this index
	Broadcasts                         // messages for the listener -> the listener's answer to each
	ForgetAgent                        // name of an agent -> nothing
	NumberedBroadcasts                 // positions and messages for the listener -> the listener's answer to each
	Served                             // answer to a client that has waited: incarnation, number, reply -> nothing
	Listening                          // -> incarnations whose clients would hear such an answer here
	Events                             // events for the timeline -> nothing
	HandingOver                        // leader, why, nanoseconds since it has taken no writes -> nothing
	Leave                              // node id, replicas -> nothing, once that node is no member
	HealthReport                       // [members that the asker does not reach] -> health.Report as JSON
	ReadOrIndex                        // applied index, and as Read -> as Read, or no replies and as ReadIndex
	Snapshotting                       // -> whether the node takes a snapshot, or is about to
	Round                              // trial.Order -> trial.Report
	Trial                              // bytes wanted, ballast -> so many bytes
	Appeal                             // ballast -> nothing, once the node has asked to lead for the sake of the sender's agents
	Yield                              // node id -> nothing: Lead on such an appeal, which the leader may turn down
	Resign                             // leader, term -> nothing, once another voter stands for election
)

// These are the kinds of connections beside links.
const (
	RaftConn    byte = 'R' // raft's own protocol follows the first hello at once, so that an election waits for no round trip
	StateConn   byte = 'S' // after the hellos come the leader's state, an RDB file, and the end
	EntriesConn byte = 'E' // see transport.entrySender
)
