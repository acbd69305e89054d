package audit

import (
	"log/slog"
	"slices"
	"sync"
)

// Affected is the key of the detail that says how many sessions or fences an action has ended.
const Affected = "affected"

// Held keeps the events of a script back until it is known whether the script, or the transaction around it, is rolled back.
// Its zero value is empty. It is safe for concurrent use.
type Held struct {
	mu              sync.Mutex
	events          []Event
	changes, others int       // how many of the events may have changed something, and how many not
	counts          []counted // the events beyond the limits
}

// counted stands for n events that differ only in their details.
type counted struct {
	Event
	n int
}

// The limits on the events whose details are held. Those that change nothing have their own, so that they displace no change.
const maxHeldChanges, maxHeldOthers = 100_000, 1000

// Add holds an event.
func (h *Held) Add(e Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	held, most := &h.others, maxHeldOthers
	if e.MayHaveChanged() {
		held, most = &h.changes, maxHeldChanges
	}
	if *held < most {
		*held++
		h.events = append(h.events, e)
		return
	}
	isAlike := func(c counted) bool {
		return c.Action == e.Action && c.Outcome == e.Outcome && c.NoEffect == e.NoEffect
	}
	if i := slices.IndexFunc(h.counts, isAlike); i >= 0 {
		h.counts[i].n++
		return
	}
	e.Details = nil
	h.counts = append(h.counts, counted{e, 1})
}

// Release records the held events. If undone is set, those that had succeeded get the outcome Undone.
func (h *Held) Release(to *Trail, undone bool) {
	events, counts := h.take()
	for _, e := range events {
		to.Record(final(e, undone))
	}
	for _, c := range counts {
		to.Count(final(c.Event, undone), c.n)
	}
}

// Drop forgets the held events.
func (h *Held) Drop() { h.take() }

func (h *Held) take() ([]Event, []counted) {
	h.mu.Lock()
	defer h.mu.Unlock()
	events, counts := h.events, h.counts
	h.events, h.counts = nil, nil
	h.changes, h.others = 0, 0
	return events, counts
}

func final(e Event, undone bool) Event {
	if undone && e.Outcome == OK {
		e.Outcome, e.NoEffect = Undone, false
		e.Details = slices.DeleteFunc(e.Details, func(a slog.Attr) bool { return a.Key == Affected })
	}
	return e
}
