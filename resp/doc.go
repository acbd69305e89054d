// Package resp serves Redis clients over RESP2 and RESP3, at a node and at an agent. It runs the commands that concern
// a connection or the node. Keyspace commands such as GET and SET are in package fsm, and reach it through the Store
// interface.
//
// The path of SET and GET, in order:
//
//	server.go                accepts connections
//	conn_open.go             sets a connection up: TLS, the login by certificate, protected mode
//	conn.go                  the connection's parts, and its loop: read, run, write
//	conn_input.go            reads input, which package internal/proto parses
//	dispatch.go              checks a command, and then runs, queues or batches it
//	table.go                 the command table, in which dispatch looks the command up
//	acl.go                   the ACL users, and the check of their permissions
//	conn_context.go          gives a command line the connection's context, such as its database
//	batch.go                 collects consecutive commands of a pipeline into a command batch
//	overlap.go               sends a batch without waiting for earlier ones, if the connection is shared and the nodes are distant
//	batch_run.go             otherwise sends the batch to the Store, and waits for the replies
//	touch_local.go           answers a TTL refresh without the cluster, if a recent read has brought a grant for it
//	admission.go             at an agent, makes a batch wait until a budget has room for it
//	store.go                 the Store interface
//	conn_output.go           writes replies, which package internal/proto transcodes to the client's protocol version
//	conn_read_ahead.go       keeps reading while the client does not, so that a long pipeline cannot deadlock
//
// The main mechanisms are explained at the types admission, inflightQueue, readAhead, tracking and detacher, and in
// package internal/grant.
//
// A command of this package is a row in a file whose name ends in _commands, with its handler below or in a file of the
// same subject. A command that changes the cluster, such as ACL SETUSER, takes the steps in administration.go.
//
// A file's name begins with its subject:
//
//	conn_         the parts of one connection: socket, input, output, waits, login, locks and subscriptions
//	overlap_      a connection's in-flight batches, and the traffic statistics that decide whether batches overlap
//	admission_    an agent's backpressure, and its limit on large commands
//	server_       the registry of connections, and the redirection of clients before a shutdown
//	restart_      the connections that an agent passes to its successor
//	role_         what differs between a node and an agent
//	client_       CLIENT
//	acl_          ACL users and logins
//	transaction_  MULTI, EXEC and WATCH
//	blocking_     BLPOP, XREAD and their families
//	pubsub_       subscriptions, and the delivery of messages and keyspace events
//	tracking_     client-side caching
//	agent_        the node's side of the agent protocol
//	upstream_     what the server of an agent asks of its node
//	placement_    the nodes that accept clients, and which of them a client is sent to
//	sentinel_     the emulation of Sentinel
//	cluster_      CLUSTER, and the emulated shard of Redis Cluster
//	config_       Config and CONFIG
//	migration_    the cluster's part in a migration
//	table_        the command table, and COMMAND
//	info_         INFO
//	stats_        the counters and histograms behind INFO and the metrics
//
// Several subjects use these files:
//
//	broadcast.go    the questions that a node sends to all nodes
//	catch_up.go     keeps a node that replays its log or lags from sending old messages
//	changes.go      passes the names of changed keys to agents, tracking clients and XREAD
//	left_behind.go  disconnects the clients that a lagging node would mislead
//	maintenance.go  tells clients to move before a node stops
//	quota.go        limits the memory that one ACL user's clients can hold
//	reply.go        builds and takes apart replies
package resp
