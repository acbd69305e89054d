// Package drill puts load on a store while faults are injected, measures how long clients wait, and detects violated
// guarantees.
//
//	load*           the clients, and the violations that they find
//	run*            a load together with its faults, which the caller injects or the drill only observes
//	report*, page*  the result, as text and as HTML
//
// Each client runs rounds of commands. In a round it increments a counter of its own, overwrites a key of its own (its
// register), and occasionally writes a key that is checked only at the end. It also reads the counter of a random
// client: a value that is lower than one already acknowledged to the counter's owner is a stale read.
//
// Further clients publish and subscribe, and push jobs to blocked workers: see Options.Deliveries.
package drill
