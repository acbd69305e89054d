package fsm

import (
	"bytes"
	"math/bits"
	"strconv"

	"holdfast/fsm/lua"
)

// Charges, in instructions, that count against a script's limit for the commands that it calls. They apply from cluster
// version 4 on, in addition to or instead of those in cost.go. Version 3 charges every argument as if it were searched
// in a collection of medium size, which is too much for the fields of a new hash and too little for the members of a
// large sorted set.
const (
	scriptCallWork     = 140 // per command that a script calls
	scriptArgumentWork = 20  // per argument, for converting it from a Lua value
	scriptPublishWork  = 400 // per published message
	newKeyWork         = 400 // per key that a command creates, except the first key, which costs scatteredWork
	scanWork           = 3   // per element in a linear search of a packed collection
	levelWork          = 8   // per binary level (log2 of the size) in a search of a tree
	seekWork           = 8   // per listpack element of the stream block in which an entry is searched
	errorWork          = 200 // per command that returns an error
	geoSearchWork      = 600 // per geo search, for computing the nine cells to scan
	flushWork          = 500 // per flushed database, which the rollback log has to keep
	keptPerStep        = 8   // a divisor: one instruction is charged per this many bytes kept for a rollback
)

// hasSupplements reports whether the current command was called by a script that runs with the charges of cluster
// version 4: see lua.VM.Supplement.
func (tx *Tx) hasSupplements() bool {
	return tx.script != nil && tx.script.vm != nil && tx.script.vm.Supplements()
}

// supplement charges work, in instructions, that cluster version 3 omitted from a command's cost. It has no effect
// unless a script has called the command and runs with the charges of version 4.
func (tx *Tx) supplement(work int) {
	if tx.hasSupplements() {
		tx.charge(work)
	}
}

// chargeCall charges the script the fixed cost of a redis.call and its arguments, whether or not the command then runs.
func (r *scriptRun) chargeCall(args [][]byte) {
	if !r.tx.hasSupplements() {
		r.tx.charge(callWork + argumentWork*len(args))
		return
	}
	// The command's name is charged by length, because an unknown name is copied and converted to lower case.
	r.vm.Charge(scriptCallWork + scriptArgumentWork*len(args) + len(args[0])/4)
}

// chargeArguments charges the script, before a command runs, for searching its arguments, copying them and parsing them
// as numbers. It applies from cluster version 4 on.
func (r *scriptRun) chargeArguments(cmd *Command, args [][]byte) {
	if !r.tx.hasSupplements() {
		return
	}
	r.vm.Charge(r.argumentLookupWork(cmd, args))
	for i, arg := range args[1:] {
		if i == 0 || cmd.Group != "string" {
			// Charge for copying keys and elements, which can stall the node. String values are exempt, because they
			// are copied in preemptible pieces.
			r.vm.ChargeCopies(len(arg))
		}
		if cmd.Group == "sorted-set" || cmd.Group == "geo" || cmd.Flags&Blocking != 0 {
			r.vm.Charge(lua.NumberSteps(arg))
		}
	}
}

// argumentLookupWork returns the instructions to charge for looking up a command's arguments in the keyspace, or in the set or
// sorted set at its key. It excludes commands on hashes, and the per-member searches of write commands, because a write
// changes the collection's size as it runs. In both cases the handler calls Tx.chargeSearch for each element instead.
func (r *scriptRun) argumentLookupWork(cmd *Command, args [][]byte) int {
	const included = 4 // number of arguments of a sorted-set command, counting its name, that are not charged as member searches
	searches, passes := len(args)-2, 0
	switch {
	case len(args) < 3:
		return 0
	case cmd.Keys.Last < 0:
		return lookupWork * (len(args) - 2) // one lookup for each key after the first
	case cmd.Group == "sorted-set" || cmd.Group == "geo":
		// A packed sorted set is charged at least three scans: one for each end of a range, and one for its members.
		searches, passes = max(len(args)-included, 0), 3
	case cmd.Group != "set":
		return 0
	}
	if cmd.Flags&Write != 0 {
		searches = 0
	}
	n := 0
	if s := r.tx.m.dbs[r.db].keys.get(hashOf(args[1]), args[1]); !s.missing() {
		n = elements(s.value())
	}
	if n <= maxPacked {
		return max(searches, passes) * scanWork * n
	}
	return searches * levelWork * bits.Len(uint(n))
}

// chargeSearch charges a script for finding one element in a collection of the given form and size: linearly if it is
// packed, and otherwise logarithmically.
func (tx *Tx) chargeSearch(s shape) {
	if s.form == packedForm {
		tx.supplement(scanWork * s.elements)
	} else {
		tx.supplement(levelWork * bits.Len(uint(s.elements)))
	}
}

// chargeNewSet charges a script for building a set or a sorted set one member at a time. The cost is quadratic while
// the collection is packed, because each new member is compared with all earlier ones.
func (tx *Tx) chargeNewSet(members int) {
	compact := min(members, maxPacked)
	tx.supplement(compact * compact)
}

// chargeScans charges a script for a number of searches in a set or a sorted set of the given size. The charge applies
// only to a collection that is small enough to be packed, in which every search is a linear scan.
func (tx *Tx) chargeScans(searches, size int) {
	if size <= maxPacked {
		tx.supplement(searches * size)
	}
}

// chargeSeek charges a script for scanning the stream's block that holds id.
func (s *stream) chargeSeek(tx *Tx, id streamID) {
	if tx.hasSupplements() {
		tx.charge(seekWork * s.elementsScanned(id))
	}
}

// chargeMessage charges a script for publishing a message, which every node delivers to all its subscribers.
func (tx *Tx) chargeMessage() {
	if tx.hasSupplements() {
		tx.charge(scriptPublishWork)
	} else {
		tx.visits(20)
	}
}

// chargeLongDouble charges a script for the number in text, an operand of INCRBYFLOAT or HINCRBYFLOAT. Converting a
// number between binary and decimal takes time that grows with the square of its exponent.
func (tx *Tx) chargeLongDouble(text []byte) {
	if !tx.hasSupplements() || len(text) > maxFloatBytes {
		return
	}
	digits := len(text)
	if i := bytes.IndexAny(text, "eEpP"); i >= 0 {
		exponent, _ := strconv.Atoi(string(text[i+1:]))
		digits += max(min(exponent, maxFloatExponent), -max(exponent, -maxFloatExponent))
	}
	inRange := min(digits, maxFloatBytes)
	tx.charge(10*digits + inRange*inRange/60)
}
