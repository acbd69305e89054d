package fsm

import (
	"sync"
	"sync/atomic"

	"holdfast/fsm/internal/endings"
	"holdfast/fsm/lua"
	"holdfast/fsm/luav1"
)

// Machine is the replicated state machine: log entries go in, replies come out. Machines that have applied the same
// entries are equal.
//
// Apply, Restore, Snapshot, Adopt and DropKeys must not run concurrently with each other. The methods that report on
// the last entry (Events, Changes, Authors, Served, Effort) take no lock, so only the caller of Apply may use them. Detach and
// BeginUndo are for a machine that nothing else is using. All other methods may run at any time.
type Machine struct {
	// OnPanic is called when the handler of a command has panicked. It must not call the machine.
	OnPanic func(Panic)

	// OnScript returns a watcher for a script that is about to run, or nil. incarnation is that of the node that has
	// received the script, or 0 for a script that runs as a read. OnScript must not call the machine.
	OnScript func(incarnation uint64) ScriptWatcher

	// ReceivedHere, if not nil, reports whether an incarnation's requests were received by this node. Every node runs
	// the reads that are in the log, but only the receiving node counts their keyspace hits and misses.
	ReceivedHere func(incarnation uint64) bool

	// OnChange is called for each key that is written, deleted or expired, but not for keys removed by a flush. It is
	// also called if a command such as DEL tries to delete a missing key. OnChange must not call the machine.
	OnChange func(db int, key []byte)

	mu sync.RWMutex

	state
	keysDropped bool // DropKeys has been called, and no new state has been adopted since

	// Caches of compiled scripts, and other support for running scripts. None of it is replicated state.
	programs      lua.Programs
	libraries     lua.Programs                          // compiled function libraries
	scriptsV1     luav1.Engine                          // runs scripts of version 1; used only by Apply, so guarded by mu
	readingScript sync.Mutex                            // lets only one read at a time run a script
	lookupCommand func(args [][]byte) (*Command, error) // set to Lookup: a direct call would be an initialization cycle

	readingView sync.Mutex // lets only one read at a time use a frozen copy of the state: see readOnView

	rollback     rollbackLog
	wantedEvents EventClass // the keyspace events that notify-keyspace-events selects
	events       []Event
	servedNow    []ServedWaiter

	tracksChanges  atomic.Bool
	changes        []string  // names of keys that the last entry has changed
	authors        Authors   // the request that made each element of changes
	author         RequestID // the request that is running, to which changes are attributed; zero if there is none
	allChanged     bool      // the last entry has flushed, swapped or dropped a database, or begun a large revoke
	changesByStore bool      // signalModifiedByStore is running
	undo           *Undo     // set by BeginUndo; always nil in a running node
	epoch          uint32    // copy-on-write generation, raised by every Snapshot and Adopt: see Snapshot
	results        []Result
	scratch        scratch

	limits    encodingLimits // parsed settings such as hash-max-listpack-entries; set by applySettings
	memory    memoryRules    // parsed settings about maxmemory and eviction; set by applySettings
	evictable bool           // used memory exceeds the limit, and more keys may be evicted
	evicted   uint64
	reads     readNotes
	sample    writeSample

	sessionEvictions sessionEvictions
	historyLimits    endings.Limits // the limits of the history of endings; set by applySettings

	requestLimits requestLimits  // parsed settings that limit one request; set by applySettings
	migration     migrationRules // what the phase of a migration from Redis allows; set by applySettings

	reaping                entryReaping
	expired, expiredFields uint64
	reapsCut               uint64 // number of log entries whose deletion of expired keys and fields used up a reapBudget or stepBudget
	work                   int    // work of the last entry, in instructions: see Tx.charge
	hits, misses, touched  atomic.Uint64
	panics                 atomic.Uint64

	// progress holds atomic copies of parts of the state, for readers that do not take mu.
	progress struct {
		index   atomic.Uint64
		clock   atomic.Int64
		version atomic.Uint64
		setBack atomic.Int64

		maxStaged   atomic.Int64
		agents      atomic.Int64
		slowScripts atomic.Bool
		serving     atomic.Bool
		keysDropped atomic.Bool
	}
}

// New returns an empty machine.
func New() *Machine {
	m := &Machine{state: state{dedup: newDedupTable(), popped: newReplyStore()}}
	m.watches = newWatches(&m.rollback)
	m.waiters = newWaiters(&m.rollback)
	m.scripts = newScripts(&m.rollback)
	m.users.set(nil, &Users{})
	m.functions.set(nil, &functions{})
	m.policyList.set(nil, &policies{})
	m.reads.noted = make(chan struct{}, 1)
	m.programs.Environment = scriptEnvironment
	m.lookupCommand = Lookup
	m.resize(Databases)
	m.applySettings()
	return m
}

// publishProgress updates Machine.progress for readers that do not take the lock. A reader that sees the new index and
// then takes the lock finds the entry applied.
func (m *Machine) publishProgress() {
	m.progress.version.Store(uint64(m.version))
	m.progress.clock.Store(int64(m.clock))
	m.progress.setBack.Store(int64(m.setBack))
	m.progress.maxStaged.Store(int64(m.requestLimits.staged))
	m.progress.agents.Store(int64(len(m.dedup.names[ofAgent])))
	m.progress.slowScripts.Store(m.slowScripts != 0)
	m.progress.serving.Store(m.waiters.isServing())
	m.progress.keysDropped.Store(m.keysDropped)
	m.progress.index.Store(m.index)
}
