package fsm

import "math"

// ReadScope says how many of a read's calls Machine.ReadIndexed runs.
type ReadScope struct {
	// Transaction means that all calls run, on one state. They share the limits of one request, as a transaction in the
	// log does.
	Transaction bool

	// Bytes limits a read that is no transaction: the read stops after the call with which the replies reach this total
	// length.
	Bytes int
	// Work, if not nil, is where the read adds its work, in the unit of Result.Load. It is not encoded.
	Work *int
}

// transactionLimit is the limit that stands for ReadScope.Transaction in released function signatures and in messages,
// which express the scope as one number.
const transactionLimit = math.MaxInt

// ScopeOf decodes a scope that ReadScope.Limit has encoded as one number, as in messages and in the limit parameter of
// ReadSome.
func ScopeOf(limit int) ReadScope {
	if limit == transactionLimit {
		return ReadScope{Transaction: true}
	}
	return ReadScope{Bytes: limit}
}

// Limit encodes the scope as one number, and is the inverse of ScopeOf. It caps Bytes, so that no byte limit is
// mistaken for the number that stands for a transaction.
func (s ReadScope) Limit() int {
	if s.Transaction {
		return transactionLimit
	}
	return min(s.Bytes, transactionLimit-1)
}
