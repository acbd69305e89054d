// Package drill makes load on a store that is being broken, measures how long clients wait, and finds broken promises.
//
//	load*            the clients, and what they find
//	run*             a load with its faults, which the caller makes or which are only observed
//	report*, page*   the result, as text and as HTML
//
// Each client increments a counter of its own, sets a register, and sometimes leaves a key behind. It also reads the counters of
// other clients: a value must not be behind what the other client was told before.
package drill
