package fsm

// Every difference between cluster versions has a name here, whose value is the first version that follows the rule.
// Only new commands need no name, because they have Command.Version. Other packages check the exported names. The
// behaviour that a rule has replaced is in the legacy_ file of the last version that had it, and
// TestEntriesKeepTheirRules shows what each rule changes in this package.
const (
	ownInterpreter     = Version2 // scripts run in package lua, and not in luav1
	scriptOverheads    = Version2 // each script counts scriptOverhead against the script cache's limit
	workLimits         = Version2 // requests are deferred or refused for doing too much work
	watchQuotas        = Version2 // watched keys count against their holder's memory quota: see holderQuota
	setConditions      = Version2 // SET has IFEQ and the related conditions
	ranksWithScores    = Version2 // ZRANK and ZREVRANK have WITHSCORE
	streamPayloads     = Version2 // RESTORE accepts streams
	fieldsExpireAtZero = Version2 // a hash field's deadline of 0 counts as passed, and does not mean never
	listpackNames      = Version2 // OBJECT ENCODING calls small lists and sets listpacks
	mergedUnions       = Version2 // a union of more than four sets merges them first, which changes its members' order
	keyPolicies        = Version2 // the policies TOUCH and EVICT exist
	VersionBlocking    = Version2 // clients can block, as in BLPOP
	VersionEntryMarks  = Version2 // only in version 2, entries begin with a marker that version 1 lacks: see Marks
	VersionMaxMemory   = Version2 // nodes may store the settings about memory and encodings
	// Nodes run GroupReads, report ACL users, and accept numbered broadcasts and a dedicated connection for
	// AppendEntries.
	VersionFullBus = Version2

	knownCommands       = Version3 // an unknown command in the log stops a node, instead of getting an error
	atomicTransactions  = Version3 // an exceeded limit rolls back the whole transaction
	roomForTransactions = Version3 // a transaction is deferred if its entry's replies are already at their limit
	stagedTransactions  = Version3 // a transaction can be replicated in parts: see Stage
	boundedCallReplies  = Version3 // the replies to a script's commands have their own size limit
	freeMoves           = Version3 // MOVE, RENAME and RENAMENX of a large value do not count against the limits as a copy of it
	compiledOnce        = Version3 // a transaction that repeats a script counts the work of compiling it only once
	// RESTORE and FUNCTION RESTORE accept newer RDB versions (isCurrentDump); a payload too large to decompress gets
	// OOM
	currentPayloads         = Version3
	policyLists             = Version3 // POLICY SET accepts several kind-value pairs
	sessionPolicies         = Version3 // the kinds of policy in package session exist
	VersionLimitSettings    = Version3 // a request's limits are settings, which errors name: see requestLimits and Tx.surcharge
	VersionRecorded         = Version3 // entries, snapshots and data directories name their version: see Stamp
	VersionClockCorrections = Version3 // an entry can set the log's clock back: see AppendClockCorrection
	VersionDirectories      = Version3 // the state records the identities of data directories
	VersionHistory          = Version3 // a node accepts events of the cluster's history from its peers

	exactACL      = Version4 // ACL rules are stored and loaded exactly as given: see acl.Dialect
	stagingShares = Version4 // each ACL user has a share of the memory for staged transactions
	// scripts count extra work for large data, numbers that are slow to process, and searches: see Tx.supplement
	scriptSupplements  = Version4
	chargedConversions = Version4 // converting a collection to another encoding counts against a command's work limit
	narrowedIntsets    = Version4 // the accounted memory of a set of integers is the same after a snapshot restore
	watchesByQuota     = Version4 // the work that a flush counts for watched keys is the same after a snapshot restore
	lcsBulkLimit       = Version4 // LCS answers as Redis does if its table would exceed proto-max-bulk-len
	// POLICY SET refuses a prefix that contains "*", and a session policy whose prefix does not fit that of the
	// sessions (session.CheckChange). Its errors name a wrong option.
	checkedPolicies    = Version4
	classifiedSessions = Version4 // the session index tells sessions from other keys under the same prefix
	sessionDiagnostics = Version4 // the state counts sessions by prefix, and keeps a history of dropped writes
	// With dormantFences, when a second user logs in on a session key, the fence against the first user takes effect
	// only at the key's next logout. A user's accepted login lifts the key's fence against that same user.
	dormantFences       = Version4
	fenceTrials         = Version4 // FENCE has the option ,observe, which starts a trial (dry run)
	userBlocks          = Version4 // SESSION REVOKE has the option BLOCK
	springIndexes       = Version4 // a session that the store ends is removed from Spring Session's index
	readingWrites       = Version4 // a write that always returns the value, such as GETSET, ends a session's probation
	VersionSessionMarks = Version4 // the policy MARK (fencing tokens) exists, and a fence inspects the written value
	VersionLocalTouches = Version4 // a touch policy can have the option ,local: see Grant
	// From VersionStaleCopies on, a keyspace that a migration has left a non-authoritative copy refuses clients, which
	// allows migrating back.
	VersionStaleCopies   = Version4
	VersionDatabases     = Version4 // DatabasesSetting sets the number of databases
	VersionConfigReplace = Version4 // CONFIG REPLACE stores a setting only if it has not changed since it was read
	VersionReadOrIndex   = Version4 // the leader answers a follower's forwarded reads with a read index if that suffices

	retainedOutcomes = Version5 // a retained reply has its Fate, so no reply text of a script can defer a request
	// a command's Fate, not reply text that a script could forge, says whether an exceeded limit fails the transaction
	typedLimits      = Version5
	readsByOptions   = Version5 // a write whose options make it read the value, such as SET with GET, ends a session's probation
	oneLineCodes     = Version5 // line breaks in the first word of an error that a script raises become spaces
	restoredSessions = Version5 // SESSION RESTORE exists, also as a read with DRYRUN
	VersionGuests    = Version5 // the policy GUEST exists
	plainUnits       = Version5 // SESSION REVOKE ... BLOCK refuses the ambiguous unit M
	tokenlessTrials  = Version5 // a trial (dry run) of a fence writes no fencing tokens, and its reports say so
	// VersionLastingTrials concerns dry runs of a session fence (OBSERVE), and not the probes of VersionTrials. From
	// this version on, a change of FENCE that would end a dry run by accident is refused (Tx.checkTrial), and a preset
	// keeps the policies that were set by hand for the dry run: see PresetOption.
	VersionLastingTrials = Version5
	VersionNoTouch       = Version5 // the log encodes Request.NoTouch
	roomForReads         = Version5 // a read in the log is deferred, instead of losing its reply, if its entry has many long replies
	VersionChains        = Version5 // the log encodes Request.Behind, which links the requests of a chain
	VersionCommitOffers  = Version5 // a follower accepts offers to commit an entry before the leader does
	// VersionTrials concerns the probes that detect degraded nodes and links, and not the dry runs of
	// VersionLastingTrials. From this version on, nodes accept the extra connections for probes, and time probes for
	// each other and for agents.
	VersionTrials = Version5

	VersionAgentRequests = Version6 // an agent's administrative commands have request ids, and the log holds Request.Refusal
	// a node never reports a session's ending to an agent as a change made by a request: see Machine.Authors
	VersionExactAuthors = Version6
	seededScripts       = Version6 // each run of a script seeds math.random from Tx.Rand instead of with 0
	unchangedBits       = Version6 // a SETBIT or BITFIELD that changes nothing sends no event or invalidation, and aborts no transaction

	finiteAutoclaims = Version7 // XAUTOCLAIM ends its scan at the greatest possible id, instead of claiming that entry repeatedly
	portableMath     = Version7 // a script's elementary functions, operator ^ and NaNs have the same bits on every architecture
	// From VersionFleets on, the dedup table has room for thousands of agents (maxRegistrations), the ACL user with the
	// most retained replies is the one to lose some, and one entry can remove many registrations. A node that supports
	// this version also renews registrations without the log, whatever version the cluster runs, and numbers the
	// pub/sub messages that it broadcasts for agents. From this version on, agents resume from those numbers.
	VersionFleets = Version7

	pacedReaping = Version7 // only reap entries delete expired keys in bulk: see entryReaping
	// From VersionSessionJobs on, large revokes and checks of CAP run in steps (see sessionJobs), and SESSION LIST and
	// COUNT can name the ACL user whose permissions apply (see ReadAs). SESSION LIST also has the option LIMIT.
	VersionSessionJobs = Version7
	// From VersionFullStore on, the policy ANONYMOUS exists, and a write that ends a login or does not enlarge its session
	// is admitted at maxmemory.
	VersionFullStore = Version7

	VersionScriptOverlap = Version7 // an entry can have the marker BehindScripts, which defers its scripts after a slow one

	databaseRules      = Version7 // ACL users can have the rules db=, alldbs and resetdbs
	clientCategories   = Version7 // in a script, SELECT, PUBLISH and the like have the ACL categories that they have for a client
	VersionConfinement = Version7 // ConfiningRule grants SCAN and filters it and KEYS, and SCAN has the option AS: see ReadAs

	VersionJWT    = Version7 // a policy's path can have the format @jwt
	retriedLogins = Version7 // the history of dropped writes records which of them seem to have been logins: see session.Retry
	shownAdoption = Version7 // SESSION LIST says which sessions are older than their policy

	// From VersionUnread on, ANONYMOUS has the value unread, and under both that and evict the index tracks which
	// sessions have been read. Idle unread sessions are evicted first, and young ones last.
	VersionUnread     = Version8
	evictedCompanions = Version8 // evicting an anonymous session also frees its Spring keys, and its fence can be evicted
	roomForImports    = Version8 // imports evict anonymous sessions as logins do, and their sessions never count as unread
	slacklessEviction = Version8 // volatile-ttl orders sessions by last use if only a touch policy's slack separates their deadlines
	atomicRevokes     = Version8 // a large revoke ends all its sessions in one entry: see session_revoked.go
	orderedServing    = Version8 // nothing overtakes blocked clients that take several entries to serve: see servingBacklog
	ownHelp           = Version8 // OBJECT, XGROUP and XINFO explain their subcommands in Holdfast's words

	VersionEnvelopes  = Version8 // a policy's path can have the step @data, which puts the fencing token into a nested map
	VersionShapeLists = Version8 // the policy SHAPE can have alternatives
	VersionAccept     = Version8 // the policy ACCEPT exists

	// From VersionSessionHistory on, the state records how sessions end, SESSION HISTORY and EXPLAIN show that, and the log
	// encodes Request.Author.
	VersionSessionHistory = Version8

	VersionClients = Version8 // the log and the agents' messages encode Request.Client

	VersionRollbackWindow = Version8 // nodes announce a rollback window, and a leader confirms holds and finishes upgrades

	scriptShares = Version9 // the limit of the script cache follows maxmemory: see scriptShare

	// From VersionPasswords on, the state records RemovedPasswords, ACL LOAD keeps the user "default" unless it names that
	// user, and the internal ACL has the option REPLACE.
	VersionPasswords = Version9

	// From VersionReceipts on, an element is popped only if its reply can be kept until the sender has confirmed it: see
	// replyStore. The internal command RECEIVED exists.
	VersionReceipts = Version9

	// A node that supports VersionPublications retains pub/sub messages for other nodes, and fetches those that it lacks,
	// whatever version the cluster runs.
	VersionPublications = Version9

	VersionReceivers = Version9 // a request can offer Counting, so that PUBLISH in its scripts returns the number of receivers

	// From guardedImports on, the history records each revoke as an order, and keeps an import from reviving a session:
	// see session_import_guard.go. SESSION RESTORE has the option UNDO.
	guardedImports = Version9
	storedFlushes  = Version9 // a snapshot has the latest flushes: see flushLog

	// From VersionDescent on, every login has a session.Mark, a revoke ends what descends from its user's sessions, and the state
	// counts session.Habits: see descent. MARK can name a path, and POLICY SET has PlannedOption. The rise to this version
	// narrows ANONYMOUS evict: see Machine.migratePolicies.
	VersionDescent   = Version9
	emptyValues      = Version9 // an empty value names nobody in any format, and passes every fence
	shapedTouches    = Version9 // a touch policy spares the keys that a SHAPE excludes
	applicationReads = Version9 // only a command that returns a session counts as a read of it: see Command.measures and lists

	chargedSessionReads = Version9 // a read that changes a session's index record fills its entry by what that costs
	statelessFunctions  = Version9 // a function that keeps state in its library's variables is refused: see stateCheck
	distinctScriptTimes = Version9 // TIME gives each script of a millisecond another microsecond
	honestIdleTime      = Version9 // OBJECT IDLETIME fails if the maxmemory-policy records no access times, instead of returning 0
	VersionUserReads    = Version9 // a follower can forward a read with Call.User, so scripts, SORT and KEYS of restricted users need no entry

	// From VersionExactHistory on, a mass ending displaces no other entry of the history, which knows from when it covers each rule, and
	// has the cause new-id only as a fact. An imported session's login is unknown. SESSION refuses a user who may see no session.
	VersionExactHistory = Version9

	valkeyNames  = Version9 // scripts and functions have the table "server", and Valkey's constants: see serverLibrary
	confinedKeys = Version9 // ConfiningRule grants KEYS too
)
