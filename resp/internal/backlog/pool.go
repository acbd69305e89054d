// Package backlog buffers the traffic of a client that is not reading its replies: the replies that its socket does not accept, and
// the commands that it keeps sending. One Pool bounds that memory for all connections. The type readAhead in package resp decides
// what is buffered.
package backlog

import "sync"

// Pool is the memory for the backlogs of all connections. It is safe for concurrent use.
type Pool struct {
	Limit int // in bytes

	mu   sync.Mutex
	used int
}

// ConnectionLimit returns how many bytes one connection may hold. It is below Limit, so that one client cannot starve the others.
func (p *Pool) ConnectionLimit() int { return p.Limit - p.Limit/7 }

// Used returns how many bytes all connections hold.
func (p *Pool) Used() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.used
}

// Account is one connection's share of a Pool. Bytes are charged after they have arrived, so each connection can exceed the limits by
// one read or write. It is safe for concurrent use.
type Account struct {
	Pool *Pool

	held   int  // guarded by Pool.mu
	closed bool // guarded by Pool.mu
}

// Guaranteed is how many bytes a connection may hold even when the pool is full.
const Guaranteed = 8 << 10

// Held returns how many bytes the connection holds.
func (a *Account) Held() int {
	a.Pool.mu.Lock()
	defer a.Pool.mu.Unlock()
	return a.held
}

// Share returns the fraction of the pool that the connection holds.
func (a *Account) Share() float64 { return float64(a.Held()) / float64(a.Pool.Limit) }

// HasRoom reports whether the connection may hold more than it does.
func (a *Account) HasRoom() bool {
	a.Pool.mu.Lock()
	defer a.Pool.mu.Unlock()
	return a.hasRoom()
}

func (a *Account) hasRoom() bool {
	return a.held < Guaranteed || a.held < a.Pool.ConnectionLimit() && a.Pool.used < a.Pool.Limit
}

// Add charges bytes to the account, or refunds them if they are negative.
func (a *Account) Add(bytes int) {
	a.Pool.mu.Lock()
	defer a.Pool.mu.Unlock()
	if !a.closed {
		a.held += bytes
		a.Pool.used += bytes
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
	a.Pool.used -= a.held
	a.held = 0
	a.closed = true
}
