// Package fsm is Holdfast's replicated state machine: the keyspace and everything else that must be identical on
// every node. It is a pure function of the Raft log. Machine.Apply takes an entry and returns its replies, so nothing
// here reads a clock, uses unseeded randomness, does I/O or depends on map iteration order.
//
// A SET comes in through machine_apply.go, and a GET through machine_read.go. Both go on through command_run.go and
// session_dispatch.go to their handlers in string_commands.go, which reach the keys in database_keyspace.go through tx.go.
// To follow any other command, search for its name in capitals: that finds its row, whose column Run is the handler.
//
// The conversations in testdata specify the commands' replies. They run against a bare Machine, a cluster and a
// real Redis.
//
// A file's name begins with its subject. A data type has its value in TYPE.go, its rows and handlers in TYPE_commands.go, and its
// RDB encodings in TYPE_rdb.go. The other families are:
//
//	machine_   applying entries, running reads and transactions, and reaping expired keys
//	entry_     the encoding of log entries
//	command_   the command table, from which COMMAND, ACL checks and docs/reference/commands.md are derived
//	reply_     building replies, and the limits on their length
//	database_  the hash table of keys and deadlines
//	value_     the accounting of memory for all data types, whose containers are in package internal/container
//	key_       the commands for keys of any type
//	cost_      counting and limiting the work of a request, equally on every node
//	eviction_  choosing the keys to delete at the memory limit
//	blocking_  blocked clients
//	watch_     watched keys
//	script_    EVAL, whose interpreters are the packages lua and luav1
//	function_  FCALL and its libraries
//	policy_    key policies, and the touches that need no log entry
//	session_   session policies, whose rules, index and fences are in package session
//	acl_       ACL users, whose rules are in package internal/acl
//	snapshot_  taking, writing and restoring a snapshot
//	version_   cluster versions, and the table of their differences
//	legacy_    what earlier cluster versions do instead, for the entries that were written under them
//	backup_    full backups
//	rdb_       the keys and types in RDB files, whose codec is package internal/rdbenc
package fsm
