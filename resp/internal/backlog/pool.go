// Package backlog buffers the traffic of a client that is not reading its replies: the replies that its socket does not accept, and
// the commands that it keeps sending. One Pool bounds that memory for all connections. The type readAhead in package resp decides
// what is buffered.
package backlog

import (
	"sync"
	"sync/atomic"
)

const (
	// Guaranteed is how many bytes a connection may queue even when the pool is full.
	Guaranteed = 8 << 10

	// Small, in bytes, is the size up to which a backlog may use the last seventh of the pool. A few clients with long pipelines
	// therefore cannot starve all others.
	Small = 1 << 20
)

// Pool is the memory for the backlogs of all connections. It is safe for concurrent use.
type Pool struct {
	limit atomic.Int64 // how many bytes all connections together may hold

	mu   sync.Mutex
	used atomic.Int64 // bytes that all accounts hold; changed under mu, but read without it
}

// SetLimit sets how many bytes all connections together may hold. They keep what they hold beyond that.
func (p *Pool) SetLimit(bytes int) { p.limit.Store(int64(bytes)) }

// Used returns how many bytes all connections hold.
func (p *Pool) Used() int { return int(p.used.Load()) }

// Account is one connection's share of a Pool. Bytes are charged after they have arrived, so each connection can exceed the limit by
// one read or write. It is safe for concurrent use.
type Account struct {
	Pool *Pool

	// Pool.mu guards held, queued and closed.
	held   int // bytes that are charged to the account
	queued int // the part of held that is in Queues
	closed bool
}

// Held returns how many bytes the connection holds.
func (a *Account) Held() int {
	a.Pool.mu.Lock()
	defer a.Pool.mu.Unlock()
	return a.held
}

// Share returns the fraction of the pool that the connection holds.
func (a *Account) Share() float64 { return float64(a.Held()) / float64(a.Pool.limit.Load()) }

// Limit returns the value of Pool.Used, in bytes, from which this connection may queue no more than Guaranteed bytes.
// It is lower for a connection that has queued Small bytes or more.
func (a *Account) Limit() int {
	a.Pool.mu.Lock()
	defer a.Pool.mu.Unlock()
	return a.limit()
}

func (a *Account) limit() int {
	limit := int(a.Pool.limit.Load())
	if a.queued < Small {
		return limit
	}
	return limit - limit/7
}

// HasRoom reports whether the connection may queue more bytes.
func (a *Account) HasRoom() bool {
	a.Pool.mu.Lock()
	defer a.Pool.mu.Unlock()
	return a.hasRoom()
}

func (a *Account) hasRoom() bool { return a.queued < Guaranteed || a.Pool.Used() < a.limit() }

// Charge accounts for bytes that the connection holds outside its queues, or refunds them if they are negative.
func (a *Account) Charge(bytes int) { a.add(bytes, 0) }

func (a *Account) add(held, queued int) {
	a.Pool.mu.Lock()
	defer a.Pool.mu.Unlock()
	if !a.closed {
		a.held += held
		a.queued += queued
		a.Pool.used.Add(int64(held))
	}
}

// Close refunds all that the connection holds. Later charges are ignored.
func (a *Account) Close() {
	a.Pool.mu.Lock()
	defer a.Pool.mu.Unlock()
	a.close()
}

// CloseIfFull closes the account unless it has room, and reports whether it did. Both happen in one step, so that of two connections
// that wait for each other's memory only one is closed.
func (a *Account) CloseIfFull() bool {
	a.Pool.mu.Lock()
	defer a.Pool.mu.Unlock()
	if a.hasRoom() {
		return false
	}
	a.close()
	return true
}

func (a *Account) close() {
	a.Pool.used.Add(int64(-a.held))
	a.held = 0
	a.closed = true
}
