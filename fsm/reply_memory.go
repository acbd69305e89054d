package fsm

// ReplyMemory holds replies to reads until they are sent, and is then used again. Without it, the replies to GET
// are nearly all that a node allocates while it answers reads.
type ReplyMemory struct{ buf []byte }

const maxReplyMemory = 64 << 10

// Reset makes room for new replies. Nobody may use the earlier ones any more.
func (m *ReplyMemory) Reset() { m.buf = m.buf[:0] }

// bulk is like Bulk. m may be nil.
func (m *ReplyMemory) bulk(s []byte) Reply {
	if m == nil || len(m.buf)+len(s) > maxReplyMemory {
		return Bulk(s)
	}
	start, b := len(m.buf), Builder{m.buf}
	b.Bulk(s)
	m.buf = b.buf
	return m.buf[start:len(m.buf):len(m.buf)]
}
