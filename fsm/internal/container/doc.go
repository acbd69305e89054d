// Package container has the data structures that the values of keys are made of: Packed and Intset for small collections,
// Tree for large ones, and Heap for deadlines. They are deterministic, and not safe for concurrent changes.
//
// All but Heap are copy-on-write, so that a snapshot can read the original while its clone changes. A Tree can also record
// how to undo its changes: see Owner.
package container
