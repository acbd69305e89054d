// Package cluster runs one node of a Holdfast cluster, which replicates the keyspace (package fsm) with
// github.com/hashicorp/raft.
//
// A file's name starts with its subject:
//
//	write_     The write path.
//	             forward         forwarding to the leader
//	             propose         group commit: the leader packs requests into log entries
//	             flight          the entries in flight, and their answers
//	             register        an incarnation id for each start of a node, the prefix of its request ids
//	             expire          reap entries for expired keys
//	             access_times    replicating the key accesses that LRU and LFU eviction need
//	             agent           writes on behalf of agents, and their tickets
//	read_      Linearizable reads; start at read.go.
//	             follower        a follower's requests to the leader, and their handlers
//	             quorum          ReadIndex: the leader confirms its leadership with a quorum
//	             batch           concurrent reads share one ReadIndex RPC
//	             wait            waiting until an index is applied
//	             touch           TTL refreshes that need no log entry
//	             users           current ACL users, even on a node that is catching up
//	leader_    Leadership.
//	             tracker         the current leader
//	             transfer        leadership transfer: CLUSTER FAILOVER, shutdown
//	             crash           replacing a leader whose process has exited
//	             silence         replacing an unresponsive leader
//	             disk            replacing a leader whose disk is full, stalled or slow
//	             election        starting an election
//	             ranking         choosing the best successor
//	member_    Membership: gathering the facts for the decisions in internal/member, and carrying these out.
//	             identity        verifying that a connection leads to a member
//	             witness         peers' log positions, which expose stale copies of a data directory
//	             refused         reacting to a peer's refusal
//	             discovery       probing the --join addresses
//	             formation       joining or bootstrapping a cluster: --bootstrap-expect
//	             admit           adding a node as a non-voter
//	             admitted        no elections under a configuration older than the admission
//	             reconcile       promotions, address changes, and links to all members
//	             replace         replacing dead voters with caught-up non-voters
//	             forget          removing nodes: CLUSTER FORGET
//	             recover         a new cluster from a surviving node: holdfast recover
//	             scale           following an orchestrator's count of replicas
//	             survey          the check of the old members before a recovery
//	             lineage         which cluster succeeds which after a recovery
//	             address         this node's advertised address
//	             list            members, voters and quorums
//	bus_       The cluster bus; bus.go has the listener.
//	             dial, hello     opening a connection, and its handshake
//	             secure          TLS: see package peertls
//	             records         coalescing TLS records into one write
//	             queue           writes that do not block on a stalled peer
//	             link            RPC framing, and the list of RPC kinds
//	             rpc             the handler of each kind
//	             codec           fields shared by several messages
//	             peers           a link to every other node
//	             distance        round trips, which decide how many messages overlap
//	             delivery        TCP's retransmission timeout
//	             broadcast       messages to all nodes, such as PUBLISH
//	             inbox           the queue of a peer's broadcasts
//	raft_      Adapters for hashicorp/raft, and guards around it.
//	             start           its configuration, and goroutine startup
//	             fsm             applying entries to the keyspace
//	             snapshots       snapshot scheduling
//	             snapshot_turns  one large snapshot at a time in the cluster, with pauses
//	             transport       its RPCs
//	             stream          its connections, to verified members only
//	             entries         a cheaper connection for AppendEntries; entries_codec encodes it
//	             pipeline        overlapping AppendEntries to distant followers
//	             pacing          fewer RPCs to followers that the quorum does not need
//	             idle            only heartbeats to followers that have applied everything
//	             filter          peer RPCs that it would mishandle
//	             fork            refusing a leader that lacks committed entries
//	             spares          connections opened ahead of an election
//	             check           validation of peer RPCs
//	             snapshot_check  validation of a received snapshot
//	             priority        catching up at low CPU priority
//	             logger          its log messages
//	state_     Detecting and repairing a diverged keyspace.
//	             check           comparing digests
//	             digest          the hash of a keyspace
//	             quarantine      restrictions on a diverged node
//	             repair          restoring the leader's state
//	health_    The facts for package health.
//	             standing        the work that each member has shown
//	             check           a test write, and who stores it
//	             facts           what else this node knows, and its report to the others
//	clock      Clock skew, and the timestamps of log entries.
//	             median          the voters' median clock, and error bounds
//	             correction      setting back a log clock that ran ahead
//	maxmemory  The cluster-wide memory limit, which the leader sets.
//	             nodes           each node's memory, and the keyspace's part of it
//	             warnings        log messages near and at the limit
//	version    The cluster version; version_check.go keeps newer commands out of the log.
//	agent/     The sidecar proxy.
//	health/    The judgement of the cluster's health, and whether a node may stop.
//	internal/  member decides who belongs to the cluster; epoch tells whether two logs share a history.
//	respconn/  A RESP client that keeps replies as bytes.
//	outbox/    Assigns request ids, and retries requests until they are answered.
//	storage/   On-disk state: log, vote, snapshots, identity.
//	lograte/   Rate-limits log messages that unauthenticated peers can trigger.
//	peertls/   Mutual TLS between nodes.
//	socket/    TCP connections with cheaper system calls.
//	status/    The data behind INFO, CLUSTER and the metrics; status.go fills it in.
//
// node.go has Node and its lifecycle, store.go its other methods for package resp, ready.go readiness, blocking.go
// blocked clients, apply_backpressure.go the pause of applying while a snapshot holds too much memory, config.go the
// settings, and errors.go the errors. signal.go and chan_mutex.go are synchronization primitives.
//
// # A write
//
// Node.Write puts a group of requests into the outbox. A follower forwards them to the leader; on the leader, the
// proposer takes them directly and packs them into one log entry. Raft commits the entry once a majority has stored
// it, and every node applies it. The replies come from the leader, or from this node's own apply. If the leader
// changes first, the outbox resubmits the requests under the same ids, so each is applied exactly once.
//
// # A read
//
// Reads between the writes of a pipeline run while those writes are applied: see fsm.GroupReads. For other reads,
// Node.Read obtains a read index, a log index with a timestamp, which the leader issues after a quorum has confirmed
// its leadership. The read runs locally if this node has applied that index, and on the leader otherwise.
//
// # Where to begin
//
// Read the fields of Node in node.go, then outbox/outbox.go, write_propose.go and read.go. bus_link.go lists every
// RPC between nodes.
package cluster
