// Package keycopy copies and compares keys between two running servers that speak the Redis protocol. From the source
// it needs only SCAN and ordinary reads. Either server may be Holdfast, Redis, Valkey or a Redis Cluster. Both holdfast
// import and holdfast migrate write all their keys through this package.
//
// A key appears at the target completely or not at all. Its deadline is corrected for the difference between the
// servers' clocks.
//
// The Copier in keycopy.go batches, rate-limits and retries. For each batch, copy.go reads the values with read.go and
// writes them with write.go, which builds a value under a temporary key if it takes several commands. The files
// compare*.go verify the result, and guests*.go make an import write the sessions of guests last.
package keycopy
