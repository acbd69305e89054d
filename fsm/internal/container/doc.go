// Package container provides the data structures that the values of keys are made of: Packed and Intset for small
// collections, Tree for large ones, and Heap for deadlines. They are deterministic, and not safe for concurrent
// changes.
//
// All but Heap are copy-on-write, so that a snapshot can read the original while its clone changes. A Tree can also
// record how to undo its changes: see Owner.
//
// The Go compiler compiles all methods of a generic type again in each package that can reach the type through fields
// and method signatures, even unexported ones. For Tree that is costly, so no Tree may be reachable from an exported
// type of package fsm. Values hide their trees behind the interface fsm.value, and other fields use the interface
// Sorted. TestImportingFSMIsCheap checks this.
package container
