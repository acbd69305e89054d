package fsm

import "math"

// ReadScope says how many of the calls of a read run.
type ReadScope struct {
	// Transaction means all of them, on one state. They share the limits of one request, as in the log.
	Transaction bool

	// Bytes ends any other read after the call at which the replies are that long together.
	Bytes int
}

// transactionLimit stands for a transaction in released signatures and messages, which have only a number for the scope.
const transactionLimit = math.MaxInt

// ScopeOf decodes the limit of such a signature or message.
func ScopeOf(limit int) ReadScope {
	if limit == transactionLimit {
		return ReadScope{Transaction: true}
	}
	return ReadScope{Bytes: limit}
}

// Limit is the reverse of ScopeOf. No number of bytes comes out as a transaction.
func (s ReadScope) Limit() int {
	if s.Transaction {
		return transactionLimit
	}
	return min(s.Bytes, transactionLimit-1)
}
