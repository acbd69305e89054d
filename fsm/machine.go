package fsm

import (
	"sync"
	"sync/atomic"

	"holdfast/fsm/lua"
	"holdfast/fsm/luav1"
)

// Machine is the replicated state: log entries go in, replies come out. Machines that have
// applied the same entries are equal. Apply, Restore, Snapshot and Adopt must not run at the
// same time. All other methods may run at any time.
type Machine struct {
	// OnPanic is called when the handler of a command has panicked. It must not call the machine.
	OnPanic func(Panic)

	// OnScript returns a watcher for each script, or nil. origin is the incarnation of the node that has received the
	// script, or 0 for a script that only reads. OnScript must not call the machine.
	OnScript func(origin uint64) ScriptWatcher

	// ReceivedHere, if not nil, reports whether the requests of an incarnation have come in at this node. Every node runs the reads
	// among them, and only that one counts their hits and misses.
	ReceivedHere func(incarnation uint64) bool

	// OnChange is called for each key that is written, deleted or reaped, but not for those of a flush. A key that a command
	// wants deleted counts even if it is missing. OnChange must not call the machine.
	OnChange func(db int, key []byte)

	mu sync.RWMutex

	state

	// What scripts need. It is not part of the state.
	programs      lua.Programs
	libraries     lua.Programs                          // of functions
	scriptsV1     luav1.Engine                          // only for entries, so the lock protects it
	readingScript sync.Mutex                            // held by a read with a script
	lookupCommand func(args [][]byte) (*Command, error) // set to Lookup: a direct call would be an initialization cycle

	rollback     rollbackLog
	wantedEvents EventClass // from the setting notify-keyspace-events
	events       []Event
	servedNow    []ServedWaiter

	tracksChanges atomic.Bool
	changes       []string  // names of keys that the last entry has changed
	authors       Authors   // of changes
	author        RequestID // of the changes that are made now
	allChanged    bool      // a database was flushed, or exchanged with another one
	flushes       []Flush
	undo          *Undo  // nil in a node
	epoch         uint32 // incremented by every snapshot
	results       []Result
	scratch       scratch

	limits    encodingLimits // from the settings
	memory    memoryRules    // the same
	evictable bool           // the keys exceed the limit, and more of them may be deleted
	evicted   uint64
	reads     readNotes
	sample    writeSample

	sessionEvicted Millis // see Memory

	requestLimits requestLimits  // from the settings
	migration     migrationRules // the same

	expired, expiredFields uint64
	reapsCut               uint64 // entries that reached reapBudget
	work                   int    // of the last entry: see Tx.charge
	hits, misses, touched  atomic.Uint64
	panics                 atomic.Uint64

	// Copies of parts of the state, for readers that do not take the lock.
	progress struct {
		index   atomic.Uint64
		clock   atomic.Int64
		version atomic.Uint64
		setBack atomic.Int64

		maxStaged atomic.Int64
	}
}

// New returns an empty machine.
func New() *Machine {
	m := &Machine{state: state{dedup: &dedupTable{}}}
	m.watches = newWatches(&m.rollback)
	m.waiters = newWaiters(&m.rollback)
	m.scripts = newScripts(&m.rollback)
	m.users.set(nil, &Users{})
	m.functions.set(nil, &functions{})
	m.policyList.set(nil, &policies{})
	m.reads.noted = make(chan struct{}, 1)
	m.programs.Environment = scriptEnvironment
	m.libraries.Environment = functionEnvironment
	m.lookupCommand = Lookup
	m.resize(Databases)
	m.applySettings()
	return m
}

// publishProgress updates the copies for readers without the lock. A reader that sees the new index and
// then takes the lock finds the entry applied.
func (m *Machine) publishProgress() {
	m.progress.version.Store(uint64(m.version))
	m.progress.clock.Store(int64(m.clock))
	m.progress.setBack.Store(int64(m.setBack))
	m.progress.maxStaged.Store(int64(m.requestLimits.staged))
	m.progress.index.Store(m.index)
}
