// Package fsm is Holdfast's replicated state machine: the keyspace and everything else that must be identical on
// every node. It is a pure function of the Raft log. Machine.Apply takes an entry and returns its replies, so nothing
// here reads a clock, uses unseeded randomness, does I/O or depends on map iteration order.
//
// To follow a command, start at its row in X_commands.go, where X is the data type. The row's Run is the handler,
// which works on a Tx (tx.go). The value itself is in X.go.
//
// Commands and data types:
//
//	string, list, set, zset,      X.go: the value in memory. X_commands.go: rows and handlers.
//	hash, stream                  X_rdb.go: its RDB encoding. Other X_*.go: one subject each.
//	bitmap, hyperloglog           strings as bit arrays and as cardinality sketches (internal/hll)
//	geo                           sorted sets with geohash scores (internal/geo)
//	key                           commands for any type: DEL, EXPIRE, SCAN, SORT, DUMP, ...
//	script, function              EVAL, redis.call, FUNCTION and FCALL; the interpreters are in lua and luav1
//	policy                        key-prefix policies; policy_touch.go answers TTL refreshes without the log
//	session                       the index of sessions, fences and limits; package session has their structures
//	acl                           users and permission checks; the rules are in internal/acl
//	watch, settings, server       WATCH, CONFIG SET, FLUSHALL
//	blocking                      blocked clients: BLPOP, XREADGROUP; quota.go bounds their memory per user
//	args, number, glob            argument parsing and pattern matching (internal/glob)
//	rand                          deterministic random numbers
//	encoding                      OBJECT ENCODING and its thresholds
//	reply, errors, notifications  replies and keyspace events
//
// The command table, from which COMMAND, ACL checks and docs/reference/commands.md are derived:
//
//	command.go             the columns of a row
//	command_table.go       all rows, and lookup by name
//	command_keys.go        key specifications
//	command_categories.go  ACL categories
//
// The machine:
//
//	state.go       the parts of the replicated state
//	version.go     cluster versions
//	entry.go       the encoding of log entries; wire encodes their fields
//	call_codec.go  the encoding of commands and replies between nodes and agents
//	machine*.go    applying entries, reads, pipelines, reaping expired keys, INFO counters
//	dedup.go       exactly-once application of retried requests
//	rollback.go    undoing a command that panics or exceeds a limit
//	cost.go        deterministic accounting of a command's work; script_cost.go has that of a script's commands
//	object.go      a key and its value in memory
//	database*.go   the keys of one database, their deadlines, and prefetching
//	maxmemory.go   the memory limit; eviction*.go has the eviction policies and access statistics
//	value*.go      the interface of all values, and the structures that they are built from
//
// Snapshots and files:
//
//	snapshot*.go  taking, writing and restoring a snapshot
//	rdb*.go       Redis's RDB format, shared by snapshots, DUMP and imports; internal/rdbenc has its
//	              compact encodings and crc its checksum
//
// The conversations in testdata specify the commands' replies. They run against a bare Machine, a cluster and a
// real Redis.
package fsm
