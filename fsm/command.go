package fsm

import "strings"

// Command is one row of the command table. Dispatch, arity checks, key routing,
// COMMAND, ACL categories and docs/reference/commands.md are all derived from it.
type Command struct {
	Name    string  // upper case, as clients spell it; for a subcommand, without the container's name
	Arity   int     // number of arguments including the name (and the container's); -n means at least n
	Flags   Flags   // Write, ReadOnly, Fast, ...: named as in Redis's COMMAND
	Keys    KeySpec // the positions of the key arguments
	Group   string  // "string", "generic", "server", "connection", ...: as in COMMAND DOCS
	Since   string  // the Redis version that introduced the command, or notInRedis
	Summary string  // one sentence in our own words, shown by COMMAND DOCS: see TestProseIsOurOwn
	Syntax  string  // the arguments as on the Redis command page: "key value [NX | XX] [GET]"
	Cost    string  // the time complexity: "O(1)", "O(N) for N keys"

	// KeyFlags are the flags of Redis's key specifications, with a comma between key ranges: "RO access, OW update".
	// The default is "RW update" for a Write and "RO access" for other commands.
	KeyFlags string

	// Version is the first cluster version that has the command; 0 means every version. In a cluster at an earlier
	// version, nodes keep the command out of the log, and scripts cannot call it.
	Version Version

	// OptionsVersion returns the first cluster version that supports the options in a command line. It is set only for
	// commands that have gained options after their introduction. Under an earlier cluster version, the handler refuses
	// those options as that version did: see Tx.since.
	OptionsVersion func(args [][]byte) Version

	// Container is the name of the command that a subcommand belongs to. newCommandTable sets
	// it.
	Container string

	// Subcommands makes the row a container, such as OBJECT. The container's own Run is not
	// called.
	Subcommands []Command

	Run Handler // the command's handler; nil in containers, and in commands that a connection answers itself

	// Touch tries to answer the command without a log entry. That is possible if the key's deadline is already as late
	// as the command asks (see touchPolicy), or if PFCOUNT finds a cached estimate. Otherwise Touch returns a nil
	// reply, and the command goes through the log. It is nil in most rows.
	Touch Handler

	prefetch prefetchHint // what Machine.prefetch loads besides the first key; unset in most rows
	use      keyUse       // what the command does to its keys, for session policies; if unset, derived from Flags

	// returnsValue reports whether the options of a write make it read its key too, as SET with GET does. It is nil in
	// rows without such options.
	returnsValue func(args [][]byte) bool

	// isDryRun reports whether the options of a write command turn it into a read. It is nil in rows without such
	// options.
	isDryRun func(args [][]byte) bool

	ranges     []KeyRange // the keys grouped by their use; set by Complete
	categories []string
}

// Complete derives the row's key ranges and ACL categories from its other columns. It must be called once before the
// row is used. isContainer means that the row has subcommands, in this table or in that of package resp.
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

// Writes reports whether a command line may change the keyspace. That can differ from the flag Write: SORT has the flag
// but changes nothing without STORE, and PFCOUNT lacks it but caches its estimate when given a single key.
func (c *Command) Writes(args [][]byte) bool {
	if c.Flags&Write == 0 {
		return c.Flags&(ReadOnly|MayReplicate) == ReadOnly|MayReplicate && len(args) == 2
	}
	if c.isDryRun != nil {
		return !c.isDryRun(args)
	}
	return !(c.Keys.Store && storedAt(args) == 0)
}

// onlyReads reports whether a command line is a read from the client's point of view, even if it goes through the log,
// as PFCOUNT may.
func (c *Command) onlyReads(args [][]byte) bool { return c.Flags&ReadOnly != 0 || !c.Writes(args) }

// obeysNoTouch reports whether Call.NoTouch applies to a command line. Writes and TOUCH count as an access to their
// keys regardless.
func (c *Command) obeysNoTouch(args [][]byte) bool { return c.onlyReads(args) && c.Name != "TOUCH" }

// ignoresUse reports whether a command line does not count as an access to its keys, for eviction and session limits.
// noTouch is Call.NoTouch.
func (c *Command) ignoresUse(args [][]byte, noTouch bool) bool {
	return c.Flags&NoTouch != 0 || noTouch && c.obeysNoTouch(args)
}

// MayWait reports whether a command line blocks if there is nothing to return. XREAD and XREADGROUP do so only with
// BLOCK.
func (c *Command) MayWait(args [][]byte) bool {
	if c.Flags&Blocking == 0 || c.Keys.Streams == 0 {
		return c.Flags&Blocking != 0
	}
	_, _, block := streamWords(args)
	return block != 0
}

// Shown returns the flags as Redis's COMMAND shows them. In Redis, a command that runs a script is not itself a write;
// the commands that the script calls are. SCRIPT, and the subcommands of FUNCTION that change nothing, are shown as
// neither writes nor reads.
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

// Handler runs one command inside tx. args[0] is the command name, and args[1] the name of the subcommand if there is
// one. The number of args already satisfies Arity. An error becomes the client's reply, and is the same on every node.
// A handler that returns an error has not changed the keyspace. args are valid only during the call, so copy what you
// keep.
type Handler func(tx *Tx, args [][]byte) (Reply, error)

// Flags describe a command. Those that Redis also has are named as in its COMMAND reply.
type Flags uint32

const (
	Write           Flags = 1 << iota // may change the keyspace
	ReadOnly                          // reads the keyspace and never changes it
	DenyOOM                           // may grow memory
	Admin                             // an administrative command
	PubSub                            // belongs to publish/subscribe
	NoScript                          // scripts must not call the command
	Blocking                          // may block its client
	Loading                           // allowed while a node is loading its data
	Stale                             // allowed while a node's copy of the state is stale
	NoAuth                            // allowed before the client has authenticated
	Fast                              // constant or logarithmic time
	NoMulti                           // not allowed inside MULTI
	Dangerous                         // ACL category @dangerous
	MayReplicate                      // may go through the log although it is not a Write
	AllowBusy                         // allowed while a script is running
	SkipSlowlog                       // left out of the slow log, unlike the commands that it runs
	SkipMonitor                       // not shown to MONITOR, unlike the commands that it runs
	NoMandatoryKeys                   // may take keys, but can run without any
	ScriptOnly                        // scripts may call the command although it is Internal
	Internal                          // hidden from clients; connections send the command on their behalf
	Partial                           // visits only a part of a large value: see Tx.visits
	LongReply                         // the reply contains stored values, so a short command can get a long reply
	NoTouch                           // does not count as an access to its keys: see Tx.uses
	LongValue                         // can leave a long value at a key although the command is short
	ChecksReply                       // the reply is short, or the handler checks its length itself: see Tx.checkReply
)

// notInRedis is the value of Command.Since for Holdfast's own commands.
const notInRedis = "Holdfast"

// RedisVersion is the version of Redis that clients and scripts see.
const RedisVersion = "7.4.9"
