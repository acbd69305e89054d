// Package resp serves Redis clients over RESP2 and RESP3, at a node and at an agent. It runs the commands that concern a
// connection or the node. Keyspace commands such as GET and SET are in package fsm, and reach it through the Store interface.
//
// The path of SET and GET, in its order:
//
//	server.go                accepts connections
//	conn_open.go             sets one up: TLS, the login by certificate, protected mode
//	conn.go                  the connection's parts, and its loop: read, run, write
//	conn_input.go            reads input, which package internal/proto parses
//	dispatch.go              checks a command, and then runs, queues or batches it
//	table.go                 the command table, in which it is looked up
//	acl.go                   the ACL users, and the check of their rights
//	batch.go                 collects consecutive commands of a pipeline
//	admission.go             at an agent, makes them wait for their turn
//	overlap.go               sends them without waiting, if the client and the distance call for that
//	batch_run.go             otherwise sends them to the Store, and waits
//	store.go                 the Store interface
//	conn_output.go           writes replies, which package internal/proto transcodes to the client's protocol version
//	conn_read_ahead.go       keeps reading while the client does not, so that a long pipeline cannot deadlock
//
// A command of this package is a row in a file whose name ends in _commands, with its handler below or in a file of the same subject.
// One that changes the cluster, such as ACL SETUSER, takes the steps in administration.go.
//
// A file's name begins with its subject:
//
//	conn_         the parts of one connection: socket, input, output, login and subscriptions
//	overlap_      the batches of a connection that are on their way together
//	server_       the roster of connections, and leaving
//	restart_      the connections that an agent passes to its successor
//	role_         what differs between a node and an agent
//	client_       CLIENT
//	acl_          ACL users and logins
//	transaction_  MULTI, EXEC and WATCH
//	blocking_     BLPOP and its family
//	pubsub_       subscriptions, and the delivery of messages and keyspace events
//	tracking_     client-side caching
//	agent_        the node's side of the agent protocol
//	upstream_     what the server of an agent asks of its node
//	sentinel_     the emulation of Sentinel
//	cluster_      CLUSTER, and the emulated shard of Redis Cluster
//	config_       Config and CONFIG
//	migration_    the cluster's part in a migration
//	table_        the command table, and COMMAND
//	info_         INFO
//	stats_        the counters and histograms behind INFO and the metrics
package resp
