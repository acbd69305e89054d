package fsm

import "strings"

// Command is one row of the command table. Dispatch, arity checks, key routing,
// COMMAND, ACL categories and docs/reference/commands.md are all derived from it.
type Command struct {
	Name    string  // upper case, as clients spell it; of a subcommand only its own word
	Arity   int     // number of arguments including the name (and the container's); -n means at least n
	Flags   Flags   // Write, ReadOnly, Fast, ...: the names of Redis COMMAND
	Keys    KeySpec // which arguments are keys
	Group   string  // "string", "generic", "server", "connection", ...: as in COMMAND DOCS
	Since   string  // the Redis version that brought the command, or notInRedis
	Summary string  // one sentence, shown by COMMAND DOCS
	Syntax  string  // the arguments as on the Redis command page: "key value [NX | XX] [GET]"
	Cost    string  // the complexity as on the Redis command page: "O(1)"

	// KeyFlags are the flags of Redis's key specifications, with a comma between key ranges: "RO access, OW update".
	// The default is "RW update" for a Write and "RO access" for other commands.
	KeyFlags string

	// Version is the first cluster version that has the command; 0 means all. A node keeps the command out of the log of
	// an earlier version, and scripts of that version do not find it.
	Version Version

	// OptionsVersion returns the first cluster version that has the options of a command line. Only rows whose options
	// are newer than the command have it. Their handlers refuse such options as the earlier version did: see Tx.since.
	OptionsVersion func(args [][]byte) Version

	// Container is the name of the command that a subcommand belongs to. newCommandTable sets
	// it.
	Container string

	// Subcommands makes the row a container, such as OBJECT. The container's own Run is not
	// called.
	Subcommands []Command

	Run Handler // nil in containers, and in commands that a connection answers itself

	// Touch answers the command without a log entry if the key already has the time that the command asks
	// for, or the estimate of PFCOUNT. Otherwise it returns a nil reply, and the command goes through the log.
	// Most rows have none.
	Touch Handler

	prefetch prefetchHint // what Machine.prefetch loads besides the first key; most rows have none
	use      keyUse       // for session policies; most rows have none, and either read or change their keys, as their flags say

	// returnsValue reports whether the options of a write make it read its key too. Only rows with such options have it.
	returnsValue func(args [][]byte) bool

	// isDryRun reports whether the options of a write make it a read. Only rows with such options have it.
	isDryRun func(args [][]byte) bool

	ranges     []KeyRange // set by Complete
	categories []string
}

// Complete derives further columns from those above. isContainer means that the row has
// subcommands, here or in another table. It must be called once before the row is used.
func (c *Command) Complete(isContainer bool) {
	c.ranges = c.keyRanges()
	c.categories = []string{"@slow"}
	if !isContainer || c.Flags != 0 {
		c.categories = c.categorize()
	}
}

// Accepts reports whether a command line may have n words, including the name.
func (c *Command) Accepts(n int) bool {
	if c.Arity < 0 {
		return n >= -c.Arity
	}
	return n == c.Arity
}

// Writes reports whether a command line may change the keyspace. SORT has the flag Write, but
// changes nothing without STORE. PFCOUNT does not have it, but keeps its estimate at a single key.
func (c *Command) Writes(args [][]byte) bool {
	if c.Flags&Write == 0 {
		return c.Flags&(ReadOnly|MayReplicate) == ReadOnly|MayReplicate && len(args) == 2
	}
	if c.isDryRun != nil {
		return !c.isDryRun(args)
	}
	return !(c.Keys.Store && storedAt(args) == 0)
}

// onlyReads reports whether a command line is a read for its client, even if it goes through the log as PFCOUNT may.
func (c *Command) onlyReads(args [][]byte) bool { return c.Flags&ReadOnly != 0 || !c.Writes(args) }

// obeysNoTouch reports whether Call.NoTouch applies to a command line. Writes and TOUCH use their keys regardless.
func (c *Command) obeysNoTouch(args [][]byte) bool { return c.onlyReads(args) && c.Name != "TOUCH" }

// ignoresUse reports whether a command line does not count as a use of its keys. noTouch is Call.NoTouch.
func (c *Command) ignoresUse(args [][]byte, noTouch bool) bool {
	return c.Flags&NoTouch != 0 || noTouch && c.obeysNoTouch(args)
}

// MayWait reports whether a command line waits if there is nothing to return. XREAD and XREADGROUP do so only with BLOCK.
func (c *Command) MayWait(args [][]byte) bool {
	if c.Flags&Blocking == 0 || c.Keys.Streams == 0 {
		return c.Flags&Blocking != 0
	}
	_, _, block := streamWords(args)
	return block != 0
}

// Shown returns the flags as Redis shows them. For Redis, a command that runs a script neither writes nor reads: what
// the script calls does. Nor do SCRIPT and the parts of FUNCTION that change nothing.
func (c *Command) Shown() Flags {
	switch {
	case c.Group != "scripting":
		return c.Flags
	case c.Container == "":
		return c.Flags &^ Write
	case c.Container == "SCRIPT":
		return c.Flags &^ (Write | ReadOnly)
	}
	return c.Flags &^ ReadOnly
}

// FullName returns the name as errors and COMMAND spell it: "get", "object|encoding".
func (c *Command) FullName() string {
	if c.Container != "" {
		return strings.ToLower(c.Container + "|" + c.Name)
	}
	return strings.ToLower(c.Name)
}

// Handler runs one command inside tx. args[0] is the command name, and args[1] the name of the
// subcommand if there is one. The number of args already satisfies Arity. An error is an
// answer to the client and the same on every node. A handler that returns an error has not
// changed the keyspace. args are valid only during the call, so copy what you keep.
type Handler func(tx *Tx, args [][]byte) (Reply, error)

// Flags describe a command. They have the names that COMMAND shows.
type Flags uint32

const (
	Write           Flags = 1 << iota // may change the keyspace
	ReadOnly                          // reads the keyspace and never changes it
	DenyOOM                           // may grow memory
	Admin                             // for operators
	PubSub                            // concerns publish and subscribe
	NoScript                          // scripts must not call it
	Blocking                          // may wait for something
	Loading                           // answered while a node is loading
	Stale                             // answered while a node is behind
	NoAuth                            // answered before AUTH
	Fast                              // constant or logarithmic time
	NoMulti                           // not allowed inside MULTI
	Dangerous                         // ACL category @dangerous
	MayReplicate                      // may go through the log although it is not a Write
	AllowBusy                         // answered while a script runs
	SkipSlowlog                       // not in the slow log; the commands that it runs are
	SkipMonitor                       // not shown to MONITOR; the commands that it runs are
	NoMandatoryKeys                   // can have keys, but does not need any
	ScriptOnly                        // together with Internal: scripts may call it
	Internal                          // only for connections, which send it for their clients
	Partial                           // visits only a part of a large value: see Tx.visits
	LongReply                         // the reply has values of keys, so a short command can get a long one
	NoTouch                           // does not count as a use of its keys: see Tx.uses
	LongValue                         // can leave a long value at a key although the command is short
	ChecksReply                       // its reply is short, or it looks itself whether it is too long: see Tx.checkReply
)

// notInRedis is the column Since of Holdfast's own commands.
const notInRedis = "Holdfast"

// RedisVersion is the version of Redis that clients and scripts see.
const RedisVersion = "7.4.9"
