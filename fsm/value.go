package fsm

import (
	"errors"

	"holdfast/fsm/internal/rdbenc"
)

// value is the value of a key: a string, list, set, sorted set, hash or stream.
//
// A value's form in memory must depend only on its content, and on the order of its elements if clients can see that
// order. It must not depend on the value's history, because a node that was restored from a snapshot has to behave like
// the other nodes. The exception is a stream's block boundaries, which clients can observe and snapshots therefore
// preserve: see stream.
//
// Taking a snapshot copies no values. Instead, a value is copied when it changes while a snapshot holds it. There are
// three kinds of copy-on-write, each the cheapest for its structure:
//
//   - A flag "shared", for a single allocation: str, container.Packed and container.Intset. The first change copies the
//     whole allocation, which is one fast copy.
//   - A pointer "owner", for the nodes of trees and the chunks of lists. A clone gets a new owner, and a change copies
//     only those nodes on its path that have another owner.
//   - A number "epoch", for the buckets of the keyspace. There may be millions of buckets, and a snapshot makes all of
//     them shared at once by incrementing the machine's epoch.
type value interface {
	kind() string                    // the type's name as TYPE reports it: "string", "hash", ...
	encoding(*encodingLimits) string // the encoding's name as OBJECT ENCODING reports it

	// clone returns an equal value in constant time. The clone shares memory with the original, so the original must
	// never be changed again. Use Tx.copyValue if both must remain modifiable.
	clone() value

	// memory estimates the bytes that the value takes, in constant time. It depends only on the content.
	memory() int

	rdbType() byte
	writeRDB(w *rdbenc.Writer) // writes the value without its RDB type and key; equal values give equal bytes
}

// errEmpty is the error for an empty collection in RDB data. The keyspace never holds an empty list, set, sorted set or
// hash.
var errEmpty = errors.New("empty collection")

func notEmpty(n int) error {
	if n == 0 {
		return errEmpty
	}
	return nil
}
