package fsm

import (
	"slices"

	"holdfast/fsm/lua"
)

// This file measures the work of commands. Work counts what a command visits rather than the time it takes, so it is
// the same on every node.
//
//   - A command that looks up a value is charged for the whole value before it iterates over it. Fast and Partial
//     commands are charged only for the elements that they visit, by calling Tx.visits.
//   - A command that stores a value is charged for the value's memory. One that builds a long string calls Tx.copies.
//
// All clients wait while an entry is applied, so there are three limits:
//
//   - maxEntryWork: once an entry has done this much work, its remaining requests are deferred, and their nodes
//     resubmit them in a later entry.
//   - maxRequestWork: a command or transaction that would do more is refused and rolled back. A request that only reads
//     has the limit maxReadingWork instead, because it delays only the clients of one node.
//   - Scripts have lower limits: see package lua.
//
// From cluster version 3 on, the last two limits are settings: see requestLimits.

// Charges and limits of work, in instructions. An instruction stands for about 10 ns.
const (
	callWork      = 100 // per command
	argumentWork  = 50  // per argument, since each may be an element to search for or to insert
	lookupWork    = 40  // per key lookup
	elementWork   = 60  // per visited element of a collection
	searchWork    = 10  // per list element that is only compared
	scatteredWork = 500 // extra for a script's write that misses the CPU cache: it adds or deletes a key, or changes a sorted set
	pendingWork   = 100 // per stream entry that a consumer receives or acknowledges

	registersWork = 3000 // per pass over the registers of a HyperLogLog

	maxEntryWork   = 5_000_000
	maxRequestWork = 300_000_000
	maxReadingWork = 2_000_000_000
)

var (
	errTooMuchWork = NewError("ERR", "the command would visit too many elements, and all clients would wait for it; it was undone")
	errLongRead    = limitError("ERR", "the command would visit too many elements, and other clients would wait for it")

	// ErrPutOff is the reply to a deferred request: one that did not run, and that its sender resubmits under a new id.
	// See FateDeferred.
	ErrPutOff     = NewError("TRYAGAIN", "the cluster was busy; the command did not run")
	deferredReply = ErrorReply(ErrPutOff)
)

// Effort returns the work of the last entry, expressed as the size in bytes of an entry of ordinary commands that takes
// as long to apply. Only the caller of Apply may call it.
func (m *Machine) Effort() (bytes int) { return m.work / 8 }

// FullLoad is the sum of Result.Load from which an entry may defer its remaining requests.
const FullLoad = maxEntryWork

// load returns how full the entry is so far, as a sum of everything for which later requests are deferred: its work,
// its replies (see Tx.waitsForRoom), and a servingBacklog. Each of them counts as FullLoad at its limit.
func (tx *Tx) load() int {
	load := tx.work + tx.replied*FullLoad/(tx.m.maxReplies()/2)
	if tx.m.waiters.isServing() {
		load += FullLoad
	}
	return load
}

// charge adds work, in instructions, to the running script or else to the current request. It panics, which refuses the
// command, if that exceeds a limit.
func (tx *Tx) charge(work int) {
	if tx.script != nil && tx.script.vm != nil {
		tx.script.vm.Charge(work)
		return
	}
	tx.work += work
	tx.checkWork()
}

// surcharge is like charge, for extra work that cluster version 2 did not charge. It has an effect only from version 3
// on, once ScriptLimitsSetting has enabled that version's script limits.
func (tx *Tx) surcharge(work int) {
	if tx.m.requestLimits.forScripts && tx.since(VersionLimitSettings) {
		tx.charge(work)
	}
}

func (tx *Tx) beginRequest() {
	tx.workBefore = tx.work
	tx.scriptWork = 0
	tx.kept = 0
	tx.compiled = compiled{}
}

// endScript adds the work of the script that has just ended to the work of its request.
func (tx *Tx) endScript() {
	work := tx.script.vm.Work()
	tx.work += work - tx.scriptWork
	tx.entryScriptWork += work - tx.scriptWork
	tx.scriptWork = work
}

// visits charges the request for the work of visiting the given number of elements. A command with the flag Partial
// must call it before it visits many.
func (tx *Tx) visits(elements int) {
	tx.charge(elementWork * elements)
	if tx.script != nil && tx.script.vm != nil {
		tx.script.vm.Surcharge(elementWork / 3 * elements) // scripts are charged extra, because their instructions take less time
	}
}

// copies charges the request for the work of building a string of the given length. A command must call it before it
// builds a string that is much longer than its arguments.
func (tx *Tx) copies(bytes int) {
	if tx.script != nil && tx.script.vm != nil {
		tx.script.vm.Allocate(bytes)
	} else {
		tx.charge(bytes / 16)
	}
	if tx.command != nil && tx.command.Flags&Write != 0 {
		tx.keeps(bytes)
	}
}

// stores charges the request for storing a key and a value of the given sizes in bytes, and must be called before they
// are stored. The sizes must not depend on the value's internal representation, because a node that is writing a
// snapshot copies more than other nodes.
func (tx *Tx) stores(key, value int) {
	if value > alwaysAllowedBytes && tx.since(freeMoves) && tx.command != nil && movesValue[tx.command.Name] {
		value = 0
	}
	tx.copies(key + value)
}

// movesValue is the set of commands that store a large value without copying it.
var movesValue = map[string]bool{"MOVE": true, "RENAME": true, "RENAMENX": true}

// match is like Match, and charges the request for the worst-case work, which grows with the product of the two
// lengths.
func (tx *Tx) match(pattern, s []byte) bool {
	tx.charge(len(pattern) * len(s) / 4)
	return Match(pattern, s)
}

// looksUp charges the request for the work on a value that the command has looked up. Unless the command has the flag
// Fast or Partial, the charge covers a visit of the whole value.
func (tx *Tx) looksUp(v value) {
	tx.charge(lookupWork)
	if !tx.readOnly && tx.m.memory.tracksUse() {
		tx.keeps(keptPerCall) // the rollback log also records the key's access time
	}
	if l, ok := v.(*list); ok {
		tx.charge(l.n / 2000) // finding an index takes a search through the list's chunks
	}
	if tx.command == nil || tx.command.Flags&(Fast|Partial) != 0 {
		return
	}
	if b, isString := bytesOf(v); isString {
		tx.charge(len(b) / 4)
		tx.surcharge(len(b) / 8)
		return
	}
	tx.visits(elements(v))
	if tx.command.Flags&LongValue != 0 && tx.script != nil && tx.script.vm != nil {
		tx.script.vm.Surcharge(elementWork / 2 * elements(v)) // the command builds a new collection from the elements
	}
	tx.charge(v.memory() / 16)
}

// shape is the internal representation (form) and the size of a hash, set or sorted set. The elements determine the
// form, so it is the same on every node.
type shape struct {
	form     setForm
	elements int
}

// chargeChange must be called after a change to a hash, set or sorted set, with its shapes before and after. It charges
// the request for the work of finding the element, and of any conversion to another internal representation. A
// conversion visits all elements, and a collection at the size limit of its representation can be converted by every
// change.
func (tx *Tx) chargeChange(before, after shape) {
	tx.chargeSearch(before)
	if before.form != after.form && tx.since(chargedConversions) {
		tx.visits(min(before.elements, after.elements))
	}
}

// Instructions charged per byte of script source that is compiled: for typical code, and for the densest code.
const (
	sourceWork      = 6
	denseSourceWork = 30
)

// compiled lists the scripts whose compilation was most recently charged to the current request's work limit, so that
// it is not charged again. The list is limited to what the cache of compiled scripts is sure to hold.
type compiled struct {
	hashes []string
	bytes  int
}

// compileWork returns the charge for compiling a script. allBytes is the size of all stored scripts. The charge must
// not depend on the cache of compiled scripts, whose content differs between nodes. The charge is 0 if all scripts fit
// into that cache together, because then hardly any is compiled twice. From cluster version 3 on, a transaction that
// repeats a few scripts pays for each only once.
func (tx *Tx) compileWork(allBytes int, hash, source string) int {
	const few = 16
	c := &tx.compiled
	switch {
	case allBytes <= lua.CacheBytes || slices.Contains(c.hashes, hash):
		return 0
	case !tx.since(compiledOnce) || !tx.multi && !tx.readOnly:
		return sourceWork * len(source)
	}
	c.bytes += len(source)
	if c.bytes > lua.CacheBytes/2 || len(c.hashes) == few {
		*c = compiled{bytes: len(source)}
	}
	c.hashes = append(c.hashes, hash)
	return denseSourceWork * len(source)
}
