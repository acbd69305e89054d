// Package fsm is the replicated state of Holdfast: the keyspace and everything that must be the
// same on every node. It is a function of the log. Entries go in through Machine.Apply, replies
// come out, and nodes that have applied the same entries are equal. So nothing here reads a
// clock, rolls dice, does I/O or depends on the order of a Go map.
//
// To see how a command works, begin with its row in X_commands.go, where X is the data type.
// Its field Run is the handler, which works on a Tx (tx.go). The value itself is in X.go.
//
// Commands and data types:
//
//	string, list, set, zset, hash,
//	stream                          X.go: the value in memory. X_commands.go: rows and handlers.
//	                                X_rdb.go: its form in RDB files. Other X_*.go: one subject each.
//	bitmap, hyperloglog             strings with a meaning: bits, and estimates of how many elements there are
//	geo                             sorted sets with positions as scores. geo.go: positions. geo_cells.go: how a
//	                                search finds the members near a position
//	key                             commands for keys of any type: DEL, EXPIRE, SCAN, SORT, DUMP, ...
//	script                          EVAL and redis.call; the Lua interpreter is in fsm/lua
//	function                        libraries of functions: FUNCTION and FCALL
//	policy                          rules for keys by prefix (POLICY); policy_touch: more time without the log
//	acl, watch, settings, server    users, WATCH, CONFIG SET, FLUSHALL
//	args, number, glob              reading of arguments, for all commands
//	trigonometry                    sine and the like, with the same bits on every processor
//	waiters                         clients that wait: BLPOP, XREADGROUP
//	rand                            random numbers that are the same on every node
//	encoding                        what OBJECT ENCODING answers, by the limits that are set
//	reply, errors                   what clients get
//	notifications                   keyspace events
//
// The command table, from which COMMAND, ACL checks and docs/commands.md are derived:
//
//	command.go             the columns of a row
//	command_table.go       all rows, and how a command line finds its row
//	command_keys.go        which arguments are keys
//	command_categories.go  ACL categories
//
// The machine:
//
//	entry.go            the encoding of log entries; fsm/wire has the encoding of their fields
//	machine*.go         applying entries, reads, reaping of expired keys, counters for INFO
//	machine_group*.go   pipelines: what is sent together, and reads between writes
//	client_sessions.go  why a request that is sent twice is applied once
//	shares.go           one user cannot take all the memory for clients that wait
//	object.go           a key with its value in memory
//	database*.go        the keys of one database, their deadlines, undoing a command
//	memory*.go          the limit of memory, what is deleted at it, and when keys were used
//	value*.go           what every value must do, and the structures that values are built from
//
// Snapshots and files:
//
//	snapshot*.go  taking, writing and restoring a snapshot
//	rdb*.go       the RDB format of Redis, which snapshots, DUMP and imports share; fsm/crc has its checksum
//
// The conversations in testdata say what commands answer. They run on a bare Machine, on a
// cluster and on a real Redis.
package fsm
