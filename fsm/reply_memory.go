package fsm

// ReplyMemory is a reusable buffer that holds the replies to reads until they are sent. Without it, the replies to GET
// would be nearly all that a node allocates while it answers reads.
type ReplyMemory struct{ buf []byte }

const maxReplyMemory = 64 << 10

// Reset empties the buffer for reuse. Replies that were built in it must not be used afterwards.
func (m *ReplyMemory) Reset() { m.buf = m.buf[:0] }

// bulk is like Bulk, but builds the reply in the buffer if m is not nil and has room.
func (m *ReplyMemory) bulk(s []byte) Reply {
	if m == nil || len(m.buf)+len(s) > maxReplyMemory {
		return Bulk(s)
	}
	start, b := len(m.buf), Builder{m.buf}
	b.Bulk(s)
	m.buf = b.buf
	return m.buf[start:len(m.buf):len(m.buf)]
}
