// Package keycopy copies and compares keys between two running servers of the Redis protocol. Of the source it needs only
// SCAN and ordinary reads. Either server may be Holdfast, Redis, Valkey or a Redis Cluster. It is the one writer behind
// holdfast import and holdfast migrate.
//
// A key appears at the target whole or not at all. Its deadline is corrected for the difference between the servers' clocks.
//
// The Copier in keycopy.go batches, paces and retries. A key goes from copy.go through read.go to write.go, which uses a temporary key
// if the value takes several commands. The files compare* check the result.
package keycopy
