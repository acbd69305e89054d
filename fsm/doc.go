// Package fsm is Holdfast's replicated state machine: the keyspace and everything else that must be identical on every
// node. It is a pure function of the Raft log. Machine.Apply takes an entry and returns its replies, so nothing here
// reads a clock, uses unseeded randomness, does I/O or depends on map iteration order.
//
// A SET enters through machine_apply.go, and a GET through machine_read.go. Both pass through command_run.go and
// session_dispatch.go to their handlers in string_commands.go, which reach the keys in database_keyspace.go through
// tx.go. To follow any other command, search for its name in capitals: that finds its row in the command table, whose
// field Run is the handler.
//
// The conversations (scripts of commands and expected replies) in testdata specify the commands' replies. They run
// against a bare Machine, a cluster and a real Redis.
//
// Four mechanisms have a design comment: the deduplication of requests at dedupTable, blocked clients at waiters,
// copy-on-write snapshots at Snapshot, and the fences that drop late writes to sessions at session.Fence.
//
// A file's name begins with its subject. A data type has its value in TYPE.go, its rows and handlers in
// TYPE_commands.go and further TYPE_ files, and its RDB encodings in TYPE_rdb.go. The other families of files are:
//
//	machine_   applying entries, running reads and transactions, and reaping expired keys
//	entry_     the encoding of log entries
//	command_   the command table, from which COMMAND, ACL checks and docs/reference/commands.md are derived
//	reply_     building replies, and the limits on their length
//	database_  the hash table of keys and deadlines
//	value_     the interface and the memory accounting of all data types; their containers are in package internal/container
//	key_       the commands for keys of any type
//	cost_      counting and limiting the work of a request, equally on every node
//	eviction_  choosing the keys to evict at the memory limit
//	blocking_  blocked clients
//	watch_     watched keys
//	script_    EVAL, whose interpreters are the packages lua and luav1
//	function_  FCALL and its libraries
//	policy_    key policies, and the touches (TTL extensions) that need no log entry
//	session_   session policies, whose rules, index and fences are in package session
//	acl_       ACL users, whose rules are in package internal/acl
//	snapshot_  taking, writing and restoring a snapshot
//	version_   cluster versions, and the table of their differences
//	legacy_    the behaviour of earlier cluster versions, for the entries that were written under them
//	backup_    full backups
//	rdb_       the keys and types in RDB files, whose codec is package internal/rdbenc
//
// These subjects have one file each:
//
//	state.go               the fields of the replicated state, and how snapshots hold each
//	tx.go                  the handlers' access to keys, time and random numbers
//	object.go              the memory layout of a key with its value
//	rollback.go            undoing a command that has panicked or exceeded a limit
//	dedup.go               applying each request at most once
//	outcome.go             Fate, the typed outcome that accompanies a reply
//	refusal_commands.go    logging that a node has refused a request
//	call_codec.go          the encoding of calls and replies in messages
//	notifications.go       keyspace events
//	settings.go            the replicated settings
//	maxmemory.go           the memory limit
//	quota.go               the memory quotas of blocked and watching clients
//	encoding.go            what OBJECT ENCODING reports
//	server_commands.go     CONFIG, DBSIZE, the flushes and SWAPDB
//	migration_commands.go  the state of a migration from Redis
//	replay.go              loading a Redis append-only file
//	undo*.go               recovering the keys that a flush or a deletion has removed
//
// args.go, errors.go, glob.go, number.go and rand.go hold helpers for all handlers.
package fsm
