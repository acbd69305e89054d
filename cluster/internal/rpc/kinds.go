// Package rpc assigns the numbers of all messages between nodes, so that no two packages choose the same number. The
// package that sends a message also encodes it, and registers its handler with the bus.
package rpc

// These are the kinds of RPCs between nodes. Each comment gives the purpose, and then the payloads as request ->
// response. Releases mix during an upgrade, so kind numbers and field order never change. A new kind goes last.
const (
	Propose            byte = iota + 1 // forward writes to the leader: propose.AppendBatch -> propose.appendAnswer
	Read                               // run reads at the leader: size limit, commands, requester -> replies, read point, outcomes, index
	ReadIndex                          // get a read index from the leader: requester -> log index, leader's time
	Term                               // ask for a node's Raft term: nothing -> term, last log index
	LogState                           // poll a node's status: nothing -> peerstatus.LogState, members it has not heard from
	FinalLog                           // poll after a leader's crash: its boot id -> LogState, once no entry from it can still arrive
	Silent                             // confirm a leader's silence: leader, term -> LogState, if the receiver has not heard it either
	Registered                         // look up a registration: node id or agent name -> incarnation, nonce
	Register                           // register a process: node id or agent name, nonce, incarnation to replace -> nothing
	Join                               // ask for admission to the cluster: bus.Hello -> cluster id
	Promise                            // ask a new node to back the sender's bootstrap: node id -> whether it promises to
	Campaign                           // ask a node to stand for election: lost leader, term -> whether it does
	Lead                               // request a leadership transfer: node id -> nothing, once that node has been given leadership
	Forget                             // remove a member: node id -> nothing, once that node is no member
	Disk                               // ask for the condition of a node's disk: nothing -> DiskReport
	LogAfterProbe                      // test a node's disk: nothing -> log state, once a test write has reached the disk
	Broadcast                          // broadcast one message (legacy): message -> the cluster.Listener's answer
	Digest                             // ask for a hash of the node's state: log index of a check entry, whether to add sources -> digest, sources
	Verdict                            // announce all nodes' state digests, to detect divergence: the digests of one check, the right one -> nothing
	Clock                              // read a node's own clock: nothing -> Unix milliseconds
	Users                              // fetch the current ACL users: whether to add a summary -> log index, lines of ACL LIST as of that index, settings and key counts
	Broadcasts                         // broadcast questions: messages -> the cluster.Listener's answer to each
	ForgetAgent                        // remove registrations of agents or tickets at the leader: names -> nothing
	NumberedBroadcasts                 // broadcast messages: each with its source and number -> the cluster.Listener's answer to each
	Served                             // deliver blocked clients' replies: incarnation, client number, reply for each -> nothing
	Listening                          // ask which nodes' and agents' blocked clients the receiver serves: [the one of interest] -> incarnations
	Events                             // share events for the cluster's timeline: events -> nothing
	HandingOver                        // announce a leadership transfer: leader, reason, nanoseconds since writes paused -> nothing
	Leave                              // remove a node after scaling down: node id, replica count -> nothing, once it is no member
	HealthReport                       // collect health data: members that the sender cannot reach, if any -> health.Report as JSON
	ReadOrIndex                        // like Read, but may return a read point in place of replies: applied index, then as Read
	Snapshotting                       // stagger snapshots: nothing -> whether the node is taking a snapshot, or is about to
	Round                              // run a round of latency probes: probe.Plan -> probe.Report
	Probe                              // one exchange of a latency probe: response length, padding -> that many bytes
	// Appeal asks a voter to replace a leader that the sender's agents cannot use: urgency, padding -> nothing
	Appeal
	Yield  // like Lead, after an Appeal, but the leader may refuse: node id, urgency -> nothing
	Resign // have the voters replace a leader that steps down: leader, term -> nothing, once one campaigns
	Renew  // tell the leader that agents or tickets are alive: incarnations -> nothing

	// ForwardedBroadcasts is NumberedBroadcasts, preceded by the sender's own source and number for the first message.
	ForwardedBroadcasts

	Poll // ask the layers above the cluster a question: question -> their answer

	FinishUpgrade  // raise the cluster version without waiting for the rollback window: nothing -> nothing, once it is the latest
	ConfirmVersion // check that a hold has come in time: the held cluster version -> nothing, unless the version has risen

	Publications         // broadcast a round of publications: see broadcast.round -> the cluster.Listener's answer to each
	PublicationPositions // ask how far a node has come in each source's publications: nothing -> see Broadcaster.handlePositions
	FetchPublications    // ask for retained publications: source, first number -> the rounds from there on, if any
)

// These are the kinds of connections between nodes that carry something other than RPCs.
const (
	RaftConn    byte = 'R' // hashicorp/raft's protocol; it starts without awaiting the peer's hello, saving elections a round trip
	StateConn   byte = 'S' // transfers the leader's state as an RDB file after the hellos, and then closes
	EntriesConn byte = 'E' // carries AppendEntries requests and commit offers: see transport.entrySender
)
