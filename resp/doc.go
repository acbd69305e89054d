// Package resp serves Redis clients over RESP2 and RESP3. It runs the commands that concern a connection or the
// node. Keyspace commands such as GET and SET are in package fsm, and reach it through the Store interface.
//
// The path of a command:
//
//	server.go       accepts connections; server_leave.go drains them at shutdown
//	conn_open.go    connection setup: TLS, certificate login, protected mode
//	conn.go         the connection loop: read (conn_read.go), run, write (conn_write.go)
//	conn_wait.go    the deadline of a command at an agent, and clients that leave while it waits
//	internal/proto  parses commands, and transcodes replies to the client's protocol version
//	dispatch.go     looks up and checks a command, then runs, queues or batches it
//	batch.go        sends consecutive commands of a pipeline to the Store together
//	store.go        the Store interface
//	reply.go        reply builders
//	quota.go        per-user limits on memory that clients can hold indefinitely
//
// A command is a row in X_commands.go, with its handler below. The other files named X hold the handlers' state:
//
//	acl          users, the ACL log and file, logins (acl_login.go), throttling of password guesses
//	             (acl_guesses.go), and logins on a node whose users may be stale (acl_confirm.go)
//	agent        the node's side of the agent protocol; upstream is the agent's side
//	blocking     blocking commands: BLPOP and its family, XREAD (blocking_streams.go)
//	client       CLIENT: the connection list, KILL, PAUSE, named clients elsewhere (client_remote.go), tools
//	             that probe for the server's mode (client_probes.go)
//	cluster      CLUSTER, for operators, and the emulated shard (cluster_shard.go)
//	config       limits and defaults (config.go), effective CONFIG parameters (config_parameters.go),
//	             ignored ones (config_unused.go), current values (config_settings.go), and those that a node stores
//	             at its start (config_start.go)
//	conn         HELLO, AUTH, PING, SELECT, READONLY, RESET, QUIT; limits before AUTH
//	             (conn_unauthenticated.go)
//	maintenance  notifications that redirect clients before this node stops
//	pubsub       subscriptions (pubsub_hub.go), subscriber queues, and delivery between nodes
//	             (pubsub_broadcast.go)
//	replication  SYNC and PSYNC, which send the keyspace as an RDB file
//	sentinel     Sentinel emulation; placement.go balances clients across nodes
//	server       SAVE, TIME, WAIT and others; ROLE (info_role.go), shutdown and debug have their own files
//	table        the command table and COMMAND
//	tracking     CLIENT TRACKING, and replies that wait for invalidations (tracking_writes.go)
//	transaction  MULTI, EXEC, WATCH
//
// Observability:
//
//	info*.go   the sections of INFO
//	stats*.go  INFO's counters; stats_observe.go feeds LATENCY, SLOWLOG and MONITOR, and
//	           script_observer.go adds the commands that scripts call
//	latency, slowlog, monitor, memory  the commands of those names
package resp
