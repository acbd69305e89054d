// Package cluster runs one node of a Holdfast cluster. The nodes replicate the keyspace (package
// fsm) with Raft, in the implementation github.com/hashicorp/raft.
//
// The first word of a file's name says what the file is about:
//
//	write_   A write on its way into the log.
//	           forward      sends them to the leader
//	           propose      the leader packs requests into log entries (group commit)
//	           register     gives each start of a node an id, which request ids begin with
//	           expire       removes keys when their deadline passes
//	read_    Linearizable reads: read.go is the way of a read.
//	           quorum       the leader asks a quorum whether it still leads (ReadIndex)
//	           batch        many reads share one such question
//	           wait         a read waits until an entry is applied
//	           touch        commands that would only give a key time that it has already
//	           users        the users, also at a node that is still catching up
//	leader_  Who leads, and who should lead next.
//	           tracker      the current leader
//	           transfer     handing over leadership: CLUSTER FAILOVER, stopping a node
//	           crash        replacing a leader whose process has ended
//	           silence      replacing a leader that is no longer heard
//	           disk         replacing a leader whose disk is full, stalled or slow
//	           election     starting an election
//	           ranking      which voter is the best next leader
//	member_  The members of the cluster.
//	           formation    how new nodes find each other: --join, --bootstrap-expect
//	           admit        adding nodes, and making them voters
//	           forget       removing nodes: CLUSTER FORGET
//	           recover      a new cluster from a node that is left: holdfast recover
//	           lineage      which cluster replaces which one after that
//	           address      the address at which others reach this node
//	           list         members, voters and majorities
//	bus_     Connections between nodes. bus.go has the port, and refuses wrong nodes.
//	           hello        how a connection begins
//	           secure       TLS on it: see package peertls
//	           records      several records of TLS in one write
//	           queue        writing without waiting for a peer that does not read
//	           link         questions and answers on a connection; the list of all kinds
//	           questions    which function answers which kind
//	           codec        fields that several messages contain
//	           peers        keeps a link to every other node
//	           delivery     how long TCP tries to deliver
//	           broadcast    messages to all nodes, such as those of PUBLISH
//	           inbox        the messages of another node, until the listener takes them
//	raft_    What hashicorp/raft needs, and what it must be protected from.
//	           start        its settings, and the start of all goroutines
//	           fsm          applies log entries to the keyspace
//	           snapshots    when snapshots are taken
//	           transport    its connections
//	           entries      a connection that sends entries at less cost
//	           entries_codec  the messages on it
//	           pacing       fewer requests to the followers that a majority does not need
//	           filter       requests of other nodes that it would mishandle
//	           spares       connections that an election needs, opened beforehand
//	           check        requests of other nodes that are refused
//	           snapshot_check  whether a snapshot of another node can be restored
//	           priority     catching up without slowing down others
//	           logger       its messages
//	state_   Finding and repairing a node whose keyspace differs from the others'.
//	           check        the comparison
//	           digest       the hash of a keyspace
//	           quarantine   what a node with a wrong keyspace may not do
//	           repair       getting the right one from the leader
//	clock    How far the nodes' clocks are apart, and the time that log entries carry.
//	           median       the clock in the middle, and how exactly another clock is known
//	memory   How much memory the keys may take: the leader sets the limit for all nodes.
//	           share        what a node has, and how much of it is for keys
//	           warnings     what the log says when the keys take most of it
//	await    Clients that wait for an element, such as those of BLPOP.
//	agent/   The program beside an application. write_agent.go is what nodes do for it.
//	outbox/  Keeps the requests of clients until they are answered, and gives each an id.
//	storage/ What a node keeps on disk: log, vote, snapshots, identity.
//	lograte/ A log that nobody outside can fill.
//	peertls/ How two nodes prove to each other that they belong to the cluster.
//	socket/  TCP connections that cost little processor time.
//	status/  What INFO, CLUSTER and the metrics show. status.go fills it in.
//
// node.go has the Node and how it starts and stops, operations.go its other methods for package
// resp, config.go the settings, and errors.go the errors that clients see. signal.go and
// chan_mutex.go help goroutines to wait for each other.
//
// # A write
//
// Node.Write puts a group of requests into the outbox. The sender forwards them to the leader; at
// the leader itself, the proposer takes them directly. The proposer makes them one log entry. Raft
// stores the entry on a majority of the disks, and every node applies it. The replies come back from
// the leader, or from this node's own copy when it applies the entry. If the leader changes before,
// the outbox sends the requests to the new one. They keep their ids, so that each runs only once.
//
// # A read
//
// The reads between the writes of a pipeline run while the writes are applied: see fsm.GroupReads.
// For other reads, Node.Read needs a read point: a log index, and the time. The leader gives one
// after a quorum has confirmed that it still leads. The read then runs on this node's copy if that has
// applied the index. Otherwise the leader runs it.
//
// # Where to begin
//
// Read the fields of Node in node.go, then outbox/outbox.go, write_propose.go and read.go. The list of
// questions in bus_link.go shows everything that nodes say to each other.
package cluster
