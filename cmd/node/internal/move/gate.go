package move

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// The keys that a move keeps in database 0 of the source.
const (
	gateKey  = "holdfast:move"       // a gate; every transaction of an agent watches it
	marksKey = "holdfast:move:marks" // a set of the keys that agents have written since they were last copied
	takenKey = "holdfast:move:taken" // the marks that are being copied
)

// Members of the marks that name no key.
const (
	intactMark  = "intact"  // the set has not been evicted or flushed
	scriptsMark = "scripts" // a script has run, which may have written keys that it did not declare
)

func isOwnKey(db int, key string) bool {
	return db == 0 && (key == gateKey || key == marksKey || key == takenKey)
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
type gate struct {
	state string
	id    string        // see status.Migration
	owner string        // never reused, so no gate recurs
	limit time.Duration // of a hold
}

const (
	gateMarking = "marking"
	gateHeld    = "held"
	gateClosed  = "closed" // after the switch
)

func (g gate) isOpen() bool { return g.state == "" || g.state == gateMarking }

func (g gate) String() string {
	return fmt.Sprintf("%s %s %s %d", g.state, g.id, g.owner, g.limit)
}

func parseGate(text string) (g gate, err error) {
	if text == "" {
		return g, nil
	}
	if _, err := fmt.Sscan(text, &g.state, &g.id, &g.owner, &g.limit); err != nil || !g.isOpen() && g.state != gateHeld && g.state != gateClosed {
		return gate{}, refuse("the source's key %s was not written by holdfast migrate", gateKey)
	}
	return g, nil
}

// refusal is an error that another attempt would get too.
type refusal struct{ error }

func refuse(format string, args ...any) error { return refusal{fmt.Errorf(format, args...)} }

var (
	errOtherCluster = refuse("the source belongs to a move into another cluster; if that is over, delete its key %s", gateKey)
	errOutOfDate    = refuse("the source is out of date since a switch that this cluster has no record of, as after a restore: remove --move-from")
	errSharded      = refuse("the source is in Cluster mode: stop the application and use holdfast import redis")
)

// reopened returns the gate that follows a hold that was given up.
func reopened(held gate) gate { return gate{state: gateMarking, id: held.id, owner: held.owner + "+"} }
