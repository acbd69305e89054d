package fsm

import (
	"bytes"
	"math/bits"
	"strconv"

	"holdfast/fsm/lua"
)

// What the commands of a script are charged from version 4 on, beside or instead of the numbers in cost.go. Version 3 charges
// every argument as if it were searched in a collection of middling size, which is too much for the fields of a new hash and
// too little for the members of a large sorted set.
const (
	scriptCallWork     = 140 // for a command
	scriptArgumentWork = 20  // for converting an argument
	scriptPublishWork  = 400 // for a message
	newKeyWork         = 400 // for each new key of a command but the first, which has scatteredWork
	scanWork           = 3   // for an element of a compact collection that is searched
	levelWork          = 8   // for each doubling of a tree that is searched
	seekWork           = 8   // for an element of the block of a stream in which an entry is searched
	errorWork          = 200 // for a command that fails
	geoSearchWork      = 600 // for finding the nine areas of a search
	flushWork          = 500 // for a database that is replaced, and that the rollback log keeps
	keptPerStep        = 8   // bytes that stay in memory until the script ends
)

// hasSupplements reports whether a script runs that has the charges of version 4.
func (tx *Tx) hasSupplements() bool {
	return tx.script != nil && tx.script.vm != nil && tx.script.vm.Supplements()
}

// supplement charges such a script for what version 3 undercharges in a command.
func (tx *Tx) supplement(work int) {
	if tx.hasSupplements() {
		tx.charge(work)
	}
}

// chargeLine charges for a command line, whether it runs or not.
func (r *scriptRun) chargeLine(args [][]byte) {
	if !r.tx.hasSupplements() {
		r.tx.charge(callWork + argumentWork*len(args))
		return
	}
	r.vm.Charge(scriptCallWork + scriptArgumentWork*len(args) + len(args[0])/4) // an unknown name is copied and converted
}

// chargeArguments charges for what a command may do with its arguments.
func (r *scriptRun) chargeArguments(cmd *Command, args [][]byte) {
	if !r.tx.hasSupplements() {
		return
	}
	r.vm.Charge(r.findingWork(cmd, args))
	for i, arg := range args[1:] {
		if i == 0 || cmd.Group != "string" { // strings are copied in pieces, unlike keys and elements
			r.vm.ChargeCopies(len(arg))
		}
		if cmd.Group == "sorted-set" || cmd.Group == "geo" || cmd.Flags&Blocking != 0 {
			r.vm.Charge(lua.NumberSteps(arg))
		}
	}
}

// findingWork returns the work of finding the arguments of a command in the keyspace, or in the set or sorted set at its key.
// A write changes what it searches, so it calls chargeSearch for each of its elements instead, as do all commands on hashes.
func (r *scriptRun) findingWork(cmd *Command, args [][]byte) int {
	const included = 4 // words of a command on a sorted set that scriptCallWork covers
	searches, passes := len(args)-2, 0
	switch {
	case len(args) < 3:
		return 0
	case cmd.Keys.Last < 0:
		return lookupWork * (len(args) - 2) // further keys, each elsewhere in memory
	case cmd.Group == "sorted-set" || cmd.Group == "geo":
		searches, passes = max(len(args)-included, 0), 3 // for the two ends of a range, and what lies between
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

// chargeSearch charges a script for finding an element in a collection of some shape.
func (tx *Tx) chargeSearch(s shape) {
	if s.form == packedForm {
		tx.supplement(scanWork * s.elements)
	} else {
		tx.supplement(levelWork * bits.Len(uint(s.elements)))
	}
}

// chargeNewSet charges a script for a set or a sorted set that is made a member at a time. While it is compact, each is
// compared with all earlier ones.
func (tx *Tx) chargeNewSet(members int) {
	compact := min(members, maxPacked)
	tx.supplement(compact * compact)
}

// chargeScans charges a script for searching a set or a sorted set of some size many times. A compact one is scanned from
// its beginning for each search.
func (tx *Tx) chargeScans(searches, size int) {
	if size <= maxPacked {
		tx.supplement(searches * size)
	}
}

// chargeSeek charges a script for finding the place of an id in a stream.
func (s *stream) chargeSeek(tx *Tx, id streamID) {
	if tx.hasSupplements() {
		tx.charge(seekWork * s.elementsBeside(id))
	}
}

// chargeMessage charges for a message of a script, which every subscriber of every node gets.
func (tx *Tx) chargeMessage() {
	if tx.hasSupplements() {
		tx.charge(scriptPublishWork)
	} else {
		tx.visits(20)
	}
}

// chargeLongDouble charges a script for INCRBYFLOAT with a number. Converting one between binary and decimal takes a time
// that grows with the square of its exponent.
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
