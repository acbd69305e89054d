package fsm

import (
	"slices"

	"holdfast/fsm/lua"
)

// What a command does counts as work: by what it touches and not by how long it takes, so that it is the same on every
// node.
//
//   - A command that looks up a value is charged for the whole value before it runs through it. Fast and
//     Partial commands are charged only for the elements that they visit: they call visits.
//   - A command that stores a value is charged for its memory. One that makes a long string calls copies.
//
// While an entry is applied, every client waits. So there are three limits:
//
//   - maxEntryWork: the requests behind so much work are deferred. Their nodes send them again in a later entry.
//   - maxRequestWork: what a command or a transaction may do. One that would do more is refused, and undone. If it only
//     reads, maxReadingWork takes its place: it holds up the clients of one node.
//   - Scripts have lower limits: see package lua.
//
// From version 3 on, the last two are settings: see requestLimits.

// Numbers of instructions, each for about 10 ns.
const (
	callWork      = 100 // for a command
	argumentWork  = 50  // for each of its arguments, which may be one to search or to insert
	lookupWork    = 40  // for a key
	elementWork   = 60  // for an element of a collection
	searchWork    = 10  // for an element of a list that is only compared
	scatteredWork = 500 // more for a write of a script that misses the processor's cache: a new or deleted key, a sorted set
	pendingWork   = 100 // for an entry of a stream that a consumer gets or acknowledges

	registersWork = 3000 // for a pass over the registers of a HyperLogLog

	maxEntryWork   = 5_000_000
	maxRequestWork = 300_000_000
	maxReadingWork = 2_000_000_000
)

var (
	errTooMuchWork = NewError("ERR", "the command would visit too many elements, and all clients would wait for it; it was undone")
	errLongRead    = limitError("ERR", "the command would visit too many elements, and other clients would wait for it")

	// ErrPutOff answers a request that has to be sent again: see maxEntryWork.
	ErrPutOff     = NewError("TRYAGAIN", "the cluster was busy; the command did not run")
	deferredReply = ErrorReply(ErrPutOff)
)

// Effort returns how long the last entry took, as the length of an entry of common commands that takes as long. Only the
// caller of Apply may call it.
func (m *Machine) Effort() (bytes int) { return m.work / 8 }

// charge counts the work of a command.
func (tx *Tx) charge(work int) {
	if tx.script != nil && tx.script.vm != nil {
		tx.script.vm.Charge(work)
		return
	}
	tx.work += work
	tx.checkWork()
}

// surcharge is charge for what version 2 undercharges, from when scripts have the limits of version 3.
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

// endScript adds the work of the script to that of its request.
func (tx *Tx) endScript() {
	work := tx.script.vm.Work()
	tx.work += work - tx.scriptWork
	tx.scriptWork = work
}

// visits must be called by a Partial command before it visits many elements.
func (tx *Tx) visits(elements int) {
	tx.charge(elementWork * elements)
	if tx.script != nil && tx.script.vm != nil {
		tx.script.vm.Surcharge(elementWork / 3 * elements) // a script's instruction stands for less time
	}
}

// copies must be called before a command makes a string that is much longer than its arguments.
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

// stores must be called before a command stores a value that takes so much memory. It must not depend on how the
// value is stored: a node that is writing a snapshot copies more than the others.
func (tx *Tx) stores(key, value int) {
	if value > littleRoom && tx.since(freeMoves) && tx.command != nil && movesValue[tx.command.Name] {
		value = 0
	}
	tx.copies(key + value)
}

// movesValue are the commands that store a large value without copying it.
var movesValue = map[string]bool{"MOVE": true, "RENAME": true, "RENAMENX": true}

// match is Match. Its time can grow with the product of the lengths.
func (tx *Tx) match(pattern, s []byte) bool {
	tx.charge(len(pattern) * len(s) / 4)
	return Match(pattern, s)
}

// looksUp is called for each value that a command looks up.
func (tx *Tx) looksUp(v value) {
	tx.charge(lookupWork)
	if !tx.readOnly && tx.m.memory.tracksUse() {
		tx.keeps(keptPerCall) // the use is undone, too
	}
	if l, ok := v.(*list); ok {
		tx.charge(l.n / 2000) // to find an index, the list searches its chunks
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
		tx.script.vm.Surcharge(elementWork / 2 * elements(v)) // it builds a collection of them
	}
	tx.charge(v.memory() / 16)
}

// shape is the form of a hash, a set or a sorted set, and its size. The elements decide the form, so it is the same on every node.
type shape struct {
	form     setForm
	elements int
}

// chargeChange must be called after a change of such a collection, with its shapes. It charges for the search and for a
// conversion: a new form is built from all elements, and a collection at the limit of its form can be converted by every change.
func (tx *Tx) chargeChange(before, after shape) {
	tx.chargeSearch(before)
	if before.form != after.form && tx.since(chargedConversions) {
		tx.visits(min(before.elements, after.elements))
	}
}

// What is charged for each byte of a source that is compiled: for usual code, and for the densest.
const (
	sourceWork      = 6
	denseSourceWork = 30
)

// compiled are the latest scripts of a request, as many as the cache surely holds.
type compiled struct {
	hashes []string
	bytes  int
}

// compileWork returns what a script is charged for being compiled. Which scripts a node has compiled already differs from
// node to node. But if all scripts together fit into the cache, hardly any is compiled again.
// From version 3 on, a transaction that repeats a few scripts pays for each once.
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
