// Package session holds the replicated bookkeeping behind session policies: the rules that the policies compile to, the
// index of sessions by key and by user, and the fences, whose design is described at Fence. The index and the fences
// know keys and users only by their hashes. The package has no access to the keyspace; package fsm keeps the index
// consistent with it. Times are in milliseconds. See docs/internals/keyspace.md#sessions.
//
// Package scan finds the user in a session's value, and package preset knows where each framework stores the user.
package session
