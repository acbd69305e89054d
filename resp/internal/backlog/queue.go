package backlog

import "slices"

// maxChunk, in bytes, is the largest allocation of a Queue. Unlike one slice, chunks are never copied as the queue grows, and each is
// freed as soon as it has been consumed.
const maxChunk = 64 << 10

// Queue is a first-in, first-out queue of bytes, whose length is charged to an Account. It is not safe for concurrent use.
type Queue struct {
	Account *Account

	chunks [][]byte
	length int
}

// Len returns how many bytes are queued.
func (q *Queue) Len() int { return q.length }

// Append adds a copy of p to the end of the queue.
func (q *Queue) Append(p []byte) {
	q.length += len(p)
	q.Account.add(len(p), len(p))
	for len(p) > 0 {
		last := len(q.chunks) - 1
		if last < 0 || len(q.chunks[last]) == cap(q.chunks[last]) {
			q.chunks = append(q.chunks, make([]byte, 0, min(q.length, maxChunk)))
			last++
		}
		n := min(len(p), cap(q.chunks[last])-len(q.chunks[last]))
		q.chunks[last] = append(q.chunks[last], p[:n]...)
		p = p[n:]
	}
}

// Front returns the first bytes of the queue, at least one unless it is empty. A later Append does not change them.
func (q *Queue) Front() []byte {
	if len(q.chunks) == 0 {
		return nil
	}
	return q.chunks[0]
}

// Discard removes the first n bytes. n must not exceed the length of what Front returns.
func (q *Queue) Discard(n int) {
	q.length -= n
	q.Account.add(-n, -n)
	q.chunks[0] = q.chunks[0][n:]
	if len(q.chunks[0]) == 0 {
		q.chunks[0] = nil
		q.chunks = q.chunks[1:]
	}
}

// Clear removes all bytes.
func (q *Queue) Clear() {
	q.Account.add(-q.length, -q.length)
	q.chunks = nil
	q.length = 0
}

// Bytes returns a copy of all that is queued.
func (q *Queue) Bytes() []byte { return slices.Concat(q.chunks...) }
