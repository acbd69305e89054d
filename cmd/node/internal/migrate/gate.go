package migrate

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/cluster/status"
)

// The keys that a migration keeps at the source, in Source.home.
const (
	gateKey  = "holdfast:move"       // a gate; every transaction of an agent watches it
	marksKey = "holdfast:move:marks" // a set of the keys that agents have written since they were last copied
	takenKey = "holdfast:move:taken" // the marks that are being copied
	notesKey = "holdfast:move:notes" // notes
	probeKey = "holdfast:move:probe" // never exists; deleting it shows that the source takes writes
)

// Members of the marks that name no key.
const (
	intactMark  = "intact"  // the set has not been evicted or flushed
	scriptsMark = "scripts" // a script has run, which may have written keys that it did not declare
	hashMark    = "script " // and a hash that EVALSHA has used
	readyMark   = "ready "  // and an owner and an agent's process, which is ready for that owner's way back
)

// IsOwnKey reports whether a key belongs to a migration, and so is never copied.
func IsOwnKey(_ int, key string) bool {
	return key == gateKey || key == marksKey || key == takenKey || key == notesKey
}

// IsGate reports whether a key of a Redis tells its part in a migration.
func IsGate(key string) bool { return key == gateKey }

// notes are what the command remembers about the source. They are kept there, so that they are lost together with its keys.
type notes struct {
	OneDatabase bool   // the migration covers only the database of these notes
	Process     string // the run_id of the server that the copy was last known to match

	// Why an attempt to change sides was refused: see Migrator.remember.
	RefusedSwitch string // until the next start
	RefusedBack   string // until the next way back begins to copy

	// From the switch on:
	Databases []int            // that belong to the cluster's keys
	At        int64            // since when nobody should use them, in the source's Unix seconds; 0 while the way back fills them
	Writes    map[string]int64 // the calls of each writing command until then; nil if the source does not tell
}

// parseNotes returns the zero value for a migration that 0.1.0 has begun.
func parseNotes(text string) (n notes) {
	json.Unmarshal([]byte(text), &n)
	return n
}

// cover reports whether a migration includes a database other than the one that has its notes.
func (n notes) cover(db int) bool {
	return !n.OneDatabase && (n.Databases == nil || slices.Contains(n.Databases, db))
}

func (n notes) String() string {
	text, _ := json.Marshal(n)
	return string(text)
}

func markOf(db int, key []byte) []byte { return append([]byte(strconv.Itoa(db)+" "), key...) }

func parseMark(mark string) (db int, key string, ok bool) {
	number, key, ok := strings.Cut(mark, " ")
	db, err := strconv.Atoi(number)
	return db, key, ok && err == nil
}

// gate tells agents what to do. Without one, the zero value, they only relay.
//
// Invariant: a gate leaves gateHeld only by a compare-and-set of somebody who has seen it, and has then seen that the cluster's
// record is past that hold. So if a switch commits, no command of an agent has run at the source since its hold began.
//
// On the way back the gate stays closed until the source has every key. It is held from then until the outcome is recorded.
type gate struct {
	state string
	id    string        // see status.Migration
	owner string        // never reused, so no gate recurs
	limit time.Duration // of a hold
}

const (
	gateMarking  = "marking"
	gateHeld     = "held"
	gateClosed   = "closed"   // after the switch
	gateReturned = "returned" // after the way back
)

func (g gate) isOpen() bool {
	return g.state == "" || g.state == gateMarking || g.state == gateReturned
}

func (g gate) String() string {
	if g.state == "" {
		return ""
	}
	return fmt.Sprintf("%s %s %s %d", g.state, g.id, g.owner, g.limit)
}

func parseGate(text string) (g gate, err error) {
	if text == "" {
		return g, nil
	}
	_, err = fmt.Sscan(text, &g.state, &g.id, &g.owner, &g.limit)
	known := g.isOpen() || g.state == gateHeld || g.state == gateClosed
	if err != nil || !known {
		return gate{}, refuse("the source's key %s was not written by holdfast migrate", gateKey)
	}
	return g, nil
}

// No advice here may open a gate that a switch has left, because that gate is all that keeps agents from the stale source.
var (
	errOtherCluster = refuse("the source is being copied into another cluster: name that one. If it is gone for good and had not "+
		"switched, delete the source's key %s", gateKey)
	errOutOfDate      = refuse("the source is out of date since a switch that this cluster has no record of. %s", afterRestore)
	errMayBeOutOfDate = refuse("the source may be out of date, because it is held by a switch that this cluster has no record of. %s",
		afterRestore)
	errBehind = refuse("the source has lost what holdfast migrate back has copied, as in a restart: run that again")
	errLeft   = refuse("the source has returned to its state at an earlier switch, and so lacks every later write: restore its newest data. " +
		"To go on with it as it is, which revives sessions that have ended since, pass --discard to holdfast migrate start or abort")
)

const afterRestore = "If this cluster was restored from a backup made after that switch, it is authoritative: remove --migrate-from " +
	"from the agents. Otherwise name the cluster that took over, or see docs/guide/migrate.md#when-the-cluster-has-lost-its-data"

// reopened returns the gate that follows a hold which has left the source as the truth.
func reopened(held gate, record status.Migration) gate {
	next := gate{state: gateMarking, id: held.id, owner: held.owner + "+"}
	if record.Phase == status.Returned {
		next.state = gateReturned
	}
	return next
}

// staleness returns why a source with this gate must neither serve nor be copied, although the record does not say so. That holds only if
// the gate is still the same after the record was read.
func (g gate) staleness(record status.Migration) error {
	switch foreign := g.id != record.ID; {
	case g.isBehind(record):
		return errBehind
	case g.state == gateHeld && foreign:
		return errMayBeOutOfDate
	case g.state == gateClosed && foreign:
		return errOutOfDate
	case g.state == gateClosed && record.Truth() != status.Cluster:
		return errLeft
	}
	return nil
}

// isBehind reports whether the cluster has handed over to a source that shows a gate from before it had every key.
func (g gate) isBehind(record status.Migration) bool {
	lastHold := g.state == gateHeld && g.owner+"+" == record.Owner
	returned := g.state == gateReturned && g.owner == record.Owner
	complete := lastHold || returned
	return record.Phase == status.Returned && g.id == record.ID && !complete
}
