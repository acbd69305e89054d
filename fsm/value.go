package fsm

import (
	"errors"

	"holdfast/fsm/internal/rdbenc"
)

// value is the value of a key: a string, list, set, sorted set, hash or stream.
//
// The form of a value in memory must depend only on its content, and on the order of the
// elements if clients can see it. It must not depend on its history, because a node that was
// restored from a snapshot has to behave like the others. Streams have a history that clients can see, so snapshots
// have it, too: see stream.
//
// A snapshot copies no values. Instead, a value is copied when it changes while a snapshot holds
// it. There are three forms of copy-on-write, each the cheapest for its structure:
//
//   - A flag "shared", for one piece of memory: strings, Packed, Intset. The first change copies
//     the whole piece, which is one fast copy.
//   - A pointer "owner", for nodes of trees and chunks of lists. A clone is a new owner, and a
//     change copies only the nodes on its way that belong to another one.
//   - A number "epoch", for the buckets of the keyspace. There may be millions of them, and a snapshot marks all
//     of them as shared by incrementing the machine's epoch.
type value interface {
	kind() string                    // the answer of TYPE: "string", "hash", ...
	encoding(*encodingLimits) string // the answer of OBJECT ENCODING

	// clone returns an equal value in constant time. Both share memory, so the original must
	// not be changed any more. Tx.copyValue returns a copy where both may be changed.
	clone() value

	// memory estimates the bytes that the value takes, in constant time. It depends only on the content.
	memory() int

	rdbType() byte
	writeRDB(w *rdbenc.Writer) // without type and key; equal values are written as equal bytes
}

// errEmpty is the error for a file with an empty collection. No key may have one.
var errEmpty = errors.New("empty collection")

func notEmpty(n int) error {
	if n == 0 {
		return errEmpty
	}
	return nil
}
