package fsm

// Every difference between cluster versions has a name here, whose value is the first version that follows the rule. Only new
// commands need none, because they have the column Version. Other packages check the exported ones. What a rule has replaced
// is in the legacy file of the last version that had it, and TestEntriesKeepTheirRules shows what each rule changes here.
const (
	ownInterpreter     = Version2 // scripts run in package lua, and not in luav1
	scriptOverheads    = Version2 // the script cache counts scriptOverhead
	workLimits         = Version2 // requests are deferred or refused for their work
	watchQuotas        = Version2 // the keys that an origin watches have a share of the memory
	setConditions      = Version2 // SET has IFEQ and its like
	ranksWithScores    = Version2 // ZRANK and ZREVRANK have WITHSCORE
	streamPayloads     = Version2 // RESTORE takes streams
	fieldsExpireAtZero = Version2 // a field's deadline of 0 has passed, and does not mean never
	listpackNames      = Version2 // OBJECT ENCODING calls small lists and sets listpacks
	mergedUnions       = Version2 // a union merges many sets first, which changes the order of its members
	keyPolicies        = Version2 // there are the policies in policyKinds
	VersionBlocking    = Version2 // clients can block
	VersionEntryMarks  = Version2 // an entry shows that it is not of version 1: see Marks
	VersionMaxMemory   = Version2 // nodes may store the settings about memory and encodings
	VersionFullBus     = Version2 // a peer runs GroupReads, tells its users, and takes numbered broadcasts and a connection for entries

	knownCommands           = Version3 // an unknown command in the log stops a node, instead of getting an error
	atomicTransactions      = Version3 // a limit undoes a whole transaction
	roomForTransactions     = Version3 // a transaction is deferred if the replies of its entry are long already
	stagedTransactions      = Version3 // a transaction can come in parts: see Stage
	boundedCallReplies      = Version3 // the replies to the commands of a script have a limit of their own
	freeMoves               = Version3 // moving a large value is not charged as a copy
	compiledOnce            = Version3 // a transaction that repeats a script is charged once for compiling it
	currentPayloads         = Version3 // RESTORE and FUNCTION RESTORE take those of isCurrentDump, and one that unpacks too far is OOM
	policyLists             = Version3 // POLICY SET takes several policies
	sessionPolicies         = Version3 // there are the policies of package session
	VersionLimitSettings    = Version3 // the limits of a request are settings, which errors name: see requestLimits and Tx.surcharge
	VersionRecorded         = Version3 // entries, snapshots and data directories name their version: see Stamp
	VersionClockCorrections = Version3 // an entry can set the clock back
	VersionDirectories      = Version3 // the state has the identities of data directories
	VersionHistory          = Version3 // a peer takes the events of the cluster's history

	exactACL             = Version4 // ACL keeps and loads exactly what it is told: see acl.Dialect
	stagingShares        = Version4 // each ACL user has a share of the memory for staged transactions
	scriptSupplements    = Version4 // scripts are charged for large data, rare numbers and searches: see Tx.supplement
	chargedConversions   = Version4 // a command is charged for converting a collection to another form
	narrowedIntsets      = Version4 // the memory of a set of integers does not depend on a restore
	watchesByQuota       = Version4 // nor does the work of a flush
	lcsBulkLimit         = Version4 // LCS answers as Redis does if its table would exceed proto-max-bulk-len
	checkedPolicies      = Version4 // POLICY SET refuses patterns and prefixes that miss the sessions, and names a wrong option
	classifiedSessions   = Version4 // the index tells sessions from other keys under their prefix
	sessionEvidence      = Version4 // the state counts sessions by prefix, and has a history of dropped writes
	dormantFences        = Version4 // a switch of users fences the first one only from the next logout, and a login lifts its fence
	fenceTrials          = Version4 // FENCE has OBSERVE
	userBlocks           = Version4 // SESSION REVOKE has BLOCK
	springIndexes        = Version4 // a session that ends leaves the index of Spring Session
	readingWrites        = Version4 // a write that always returns the value ends a probation, as GETSET does
	VersionSessionMarks  = Version4 // there is the policy MARK, and a fence judges the written value
	VersionLocalTouches  = Version4 // a touch policy can be local: see Grant
	VersionStaleCopies   = Version4 // a keyspace that a migration has made a copy refuses clients, so there is a way back
	VersionDatabases     = Version4 // DatabasesSetting gives the number of databases
	VersionConfigReplace = Version4 // CONFIG REPLACE stores a setting only if it has not changed since it was read
	VersionReadOrIndex   = Version4 // a peer answers a follower's reads with a read index if that suffices

	savedFates           = Version5 // a saved reply has its Fate, so no text of a script defers a request
	typedLimits          = Version5 // no text of a script fails its transaction
	readsByOptions       = Version5 // a write whose options make it a read ends a probation, as SET with GET does
	oneLineCodes         = Version5 // line breaks in the first word of an error that a script raises become spaces
	restoredSessions     = Version5 // there is SESSION RESTORE, also as a read
	VersionGuests        = Version5 // there is the policy GUEST
	plainUnits           = Version5 // BLOCK refuses the unit M
	unmarkedTrials       = Version5 // a trial of a fence writes no marks, and says what it cannot tell without them
	VersionLastingTrials = Version5 // a trial ends only on purpose, and a preset keeps what was set by hand for it: see PresetOption
	VersionNoTouch       = Version5 // the log holds Request.NoTouch
	roomForReads         = Version5 // a read in the log is deferred, and does not lose its reply, if the entry has many long ones
	VersionChains        = Version5 // the log holds Request.Behind
	VersionCommitOffers  = Version5 // a follower takes offers to commit an entry before the leader does
	VersionTrials        = Version5 // nodes accept side links, and time trials for each other and for agents

	VersionAgentRequests = Version6 // an agent's administrative commands have request ids, and the log holds Request.Refusal
	VersionExactAuthors  = Version6 // no node tells an agent that a request is the author of a session's end: see Machine.Authors
	seededScripts        = Version6 // each run of a script seeds math.random from Tx.Rand, and not with 0
	unchangedBits        = Version6 // a SETBIT or BITFIELD that changes nothing sends no event or invalidation, and aborts no transaction
)
