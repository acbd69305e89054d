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

// The keys that a migration keeps at the source, in the database Source.home.
const (
	gateKey       = "holdfast:move"       // holds the gate (see type gate); every transaction of an agent watches this key
	changedSetKey = "holdfast:move:marks" // set of changed keys: those that agents have written since they were last copied
	takenSetKey   = "holdfast:move:taken" // the set of changed keys, renamed to this name while its keys are being copied
	notesKey      = "holdfast:move:notes" // holds the migration's notes (see type notes) as JSON
	probeKey      = "holdfast:move:probe" // never exists; deleting it tests that the source accepts writes
)

// Special members of the set of changed keys (changedSetKey). Unlike its ordinary members, they do not name a key.
const (
	intactMember      = "intact"  // added when the set is created; its presence proves that the set has not been evicted or flushed
	scriptsMember     = "scripts" // a script has run, and may have written keys that it did not declare
	hashMemberPrefix  = "script " // prefix of a member that has the hash of a script called with EVALSHA
	readyMemberPrefix = "ready "  // an agent adds "ready OWNER PROCESS" to confirm that it is ready for the rollback attempt named OWNER
)

// IsOwnKey reports whether key is one of the keys that a migration keeps at the source. Those keys are never copied.
func IsOwnKey(_ int, key string) bool {
	return key == gateKey || key == changedSetKey || key == takenSetKey || key == notesKey
}

// IsGate reports whether key is the gate, the key at a Redis that records its part in a migration.
func IsGate(key string) bool { return key == gateKey }

// notes is what holdfast migrate remembers about the source between runs. The notes are stored at the source, so that
// they are lost whenever its keys are.
type notes struct {
	OneDatabase bool   // the migration covers only the database that holds these notes
	Process     string // run_id of the server process that the copy was last known to match

	RefusedSwitch string // why a switch was refused (see Migrator.recordRefusal), or ""; cleared by the next holdfast migrate start
	RefusedBack   string // why a rollback was refused, or ""; cleared when the next rollback begins to copy

	Databases []int // numbers of the source's databases that were moved to the cluster; set at the switch
	At        int64 // source's Unix time in seconds at the switch, after which nobody should use the source; 0 during a rollback
	// call count of each write command at the switch; nil if only one database is migrated or the source hides the
	// counts
	Writes map[string]int64
}

// parseNotes decodes notes from JSON. It returns the zero value if there are none, as in a migration that release 0.1.0
// has begun.
func parseNotes(text string) (n notes) {
	json.Unmarshal([]byte(text), &n)
	return n
}

// cover reports whether the migration includes db, which is a database other than the one that holds the notes.
func (n notes) cover(db int) bool {
	return !n.OneDatabase && (n.Databases == nil || slices.Contains(n.Databases, db))
}

func (n notes) String() string {
	text, _ := json.Marshal(n)
	return string(text)
}

// memberOf returns the member of the set of changed keys that stands for a key: its database number, a space and its
// name.
func memberOf(db int, key []byte) []byte { return append([]byte(strconv.Itoa(db)+" "), key...) }

func parseMember(member string) (db int, key string, ok bool) {
	number, key, ok := strings.Cut(member, " ")
	db, err := strconv.Atoi(number)
	return db, key, ok && err == nil
}

// gate is the value of the source's key holdfast:move, which tells agents whether they may run commands at the source
// and whether they must track the keys that they write. The zero value stands for a missing key, with which agents
// relay commands without tracking. The comment on Migrator explains the protocol.
//
// Invariant: a gate leaves the state gateHeld only through a compare-and-set by someone who has read that gate and has
// afterwards seen that the cluster's record is past that hold. If a switch commits, therefore, no command of an agent
// has run at the source since its hold began.
//
// During a rollback the gate stays gateClosed until the source has every key. It is gateHeld from then until the
// outcome is recorded.
type gate struct {
	state string
	id    string        // id of the migration, which ties the source to one cluster: see status.Migration.ID
	owner string        // unique name of the attempt of holdfast migrate that set this gate, so that no gate value recurs
	limit time.Duration // time limit of the hold, after which agents end it themselves; set only with gateHeld
}

const (
	// gateMarking is the gate's state while keys are copied to the cluster: agents serve from the source, and add the
	// keys that they write to the set of changed keys.
	gateMarking = "marking"
	// gateHeld is the gate's state during a hold: agents pause client commands until the switch or rollback has an
	// outcome.
	gateHeld     = "held"
	gateClosed   = "closed"   // state after a switch: the source is stale, and agents must not use it
	gateReturned = "returned" // state after a rollback: agents serve from the source again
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

// Errors about a source whose gate does not match the cluster's migration record. None of them may advise removing a
// gate that a switch has left behind, because that gate is all that keeps agents away from the stale source.
var (
	errOtherCluster = refuse("the source is being copied into another cluster: name that one. If it is gone for good and had not "+
		"switched, delete the source's key %s", gateKey)
	errOutOfDate      = refuse("the source is out of date since a switch that this cluster has no record of. %s", afterRestore)
	errMayBeOutOfDate = refuse("the source may be out of date, because it is held by a switch that this cluster has no record of. %s",
		afterRestore)
	errBehind   = refuse("the source has lost what holdfast migrate back has copied, as in a restart: run that again")
	errFellBack = refuse("the source has returned to its state at an earlier switch, and so lacks every later write: restore its newest data. " +
		"To go on with it as it is, which revives sessions that have ended since, pass --discard to holdfast migrate start or abort")
)

const afterRestore = "If this cluster was restored from a backup made after that switch, it is authoritative: remove --migrate-from " +
	"from the agents. Otherwise name the cluster that took over, or see docs/guide/migrate.md#when-the-cluster-has-lost-its-data"

// reopened returns the open gate that replaces a held gate once the hold has ended with the source authoritative. Its
// state is gateReturned after a rollback, and gateMarking after an abandoned switch.
func reopened(held gate, record status.Migration) gate {
	next := gate{state: gateMarking, id: held.id, owner: held.owner + "+"}
	if record.Phase == status.Returned {
		next.state = gateReturned
	}
	return next
}

// staleness returns an error if the gate shows that the source is out of date although the cluster's migration record
// does not say so. Such a source must neither serve clients nor be copied. The gate may have changed while the record
// was being read, so the caller must read the gate again before trusting the error.
func (g gate) staleness(record status.Migration) error {
	switch foreign := g.id != record.ID; {
	case g.isBehind(record):
		return errBehind
	case g.state == gateHeld && foreign:
		return errMayBeOutOfDate
	case g.state == gateClosed && foreign:
		return errOutOfDate
	case g.state == gateClosed && record.Truth() != status.Cluster:
		return errFellBack
	}
	return nil
}

// isBehind reports whether the record shows a completed rollback, but the gate dates from before that rollback had
// copied every key. The source has then lost data since, as in a restart from an older dump.
func (g gate) isBehind(record status.Migration) bool {
	lastHold := g.state == gateHeld && g.owner+"+" == record.Owner
	returned := g.state == gateReturned && g.owner == record.Owner
	complete := lastHold || returned
	return record.Phase == status.Returned && g.id == record.ID && !complete
}
