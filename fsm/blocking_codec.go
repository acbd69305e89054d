package fsm

import (
	"maps"
	"slices"

	"holdfast/fsm/wire"
)

// frozenWaiters is a copy of the waiters that encode can read while later entries are applied.
type frozenWaiters struct {
	*waiters
	answers frozenReplies
}

// frozen returns a copy that shares the commands and replies, which can be long and never change.
func (w *waiters) frozen() frozenWaiters {
	copied := &waiters{waiting: maps.Clone(w.waiting), changed: slices.Clone(w.changed), changedDBs: slices.Clone(w.changedDBs), backlog: w.backlog}
	return frozenWaiters{copied, w.served.freeze()}
}

// encode serializes the waiters for an AUX field of the snapshot:
//
//	count | { incarnation | number | deadline | call } | count | { incarnation | number | at | reply }
//	[ count | { db | key | kind } | count | { db } ]
//	[ since | [ db | key | kind ] ]
//
// The first line has the waiters in order of arrival, and the retained answers. The second has the changed keys and
// databases, and is present only if the last entry could not serve all clients. The third is the servingBacklog, if
// there is one.
func (w frozenWaiters) encode() []byte {
	var e wire.Encoder
	e.Uint(uint64(len(w.waiting)))
	for _, x := range w.sorted() {
		e.Uint(x.id.incarnation)
		e.Uint(x.id.number)
		e.Uint(uint64(x.deadline))
		appendCall(&e, x.call)
	}
	w.answers.encode(&e)
	if !w.hasBacklog() {
		return e.Buf
	}
	e.Uint(uint64(len(w.changed)))
	for _, k := range w.changed {
		k.encode(&e)
	}
	e.Uint(uint64(len(w.changedDBs)))
	for _, db := range w.changedDBs {
		e.Uint(uint64(db))
	}
	if w.isServing() {
		e.Uint(uint64(w.backlog.since))
	}
	if k := w.backlog.interrupted; k != nil {
		k.encode(&e)
	}
	return e.Buf
}

func (k awaitedKey) encode(e *wire.Encoder) {
	e.Uint(uint64(k.db))
	e.String(k.key)
	e.Uint(uint64(k.kind))
}

func decodeAwaitedKey(d *wire.Decoder) awaitedKey {
	return awaitedKey{watchedKey{int(d.Uint()), d.String()}, awaitedKind(d.Uint())}
}

func decodeWaiters(data []byte) (*waiters, error) {
	w := newWaiters(nil)
	d := wire.Decoder{Buf: data}
	for range d.Count() {
		id, deadline := clientID{d.Uint(), d.Uint()}, Millis(d.Uint())
		var own scratch
		call := decodeCall(&d, &own)
		if d.Err != nil {
			return nil, d.Err
		}
		cmd, err := Lookup(call.Args)
		if err != nil {
			return nil, err
		}
		if !cmd.waitsInKeyspace(call.Args) || !cmd.Accepts(len(call.Args)) {
			d.Fail()
			return nil, d.Err
		}
		x := newWaiter(id, cmd, call)
		w.arrivals++
		x.arrival, x.deadline = w.arrivals, deadline
		w.add(x)
	}
	w.served = decodeReplyStore(&d)
	if d.Err != nil || d.Left() == 0 {
		return w, d.Err
	}
	for range d.Count() {
		k := decodeAwaitedKey(&d)
		w.changed = append(w.changed, k)
		w.changedSet[k] = struct{}{}
	}
	for range d.Count() {
		w.changedDBs = append(w.changedDBs, int(d.Uint()))
	}
	if d.Left() > 0 {
		w.backlog.since = Millis(d.Uint())
	}
	if d.Left() > 0 {
		w.backlog.interrupted = new(decodeAwaitedKey(&d))
	}
	return w, d.Err
}
