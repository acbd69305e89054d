package bus

import "holdfast/fsm/wire"

// Memory describes the memory that a node can use. Its fields are those of cluster.Memory.
type Memory struct {
	Bytes int64
	Host  string
	Keys  int64
}

// Encode appends the fields to a message.
func (m Memory) Encode(e *wire.Encoder) {
	e.Uint(uint64(m.Bytes))
	e.String(m.Host)
	e.Uint(uint64(m.Keys))
}

// DecodeMemory reads what Memory.Encode has written.
func DecodeMemory(d *wire.Decoder) Memory {
	return Memory{Bytes: int64(d.Uint()), Host: d.String(), Keys: int64(d.Uint())}
}

// OwnMemory returns the memory that this node tells its peers of.
func (ps *Peers) OwnMemory() Memory {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ps.ownMemory
}

// SetOwnMemory changes OwnMemory.
func (ps *Peers) SetOwnMemory(m Memory) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.ownMemory = m
}

// NoteMemory updates the memory in LastHello of the process at the other end of a link, which may have changed since that hello.
func (ps *Peers) NoteMemory(l *Link, m Memory) {
	p := ps.get(l.Peer.NodeID)
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lastHello.Boot == l.Peer.Boot {
		p.lastHello.Memory = m
	}
}
