package fsm

import (
	"crypto/sha1"
	"encoding/binary"
	"encoding/hex"
	"strings"

	"holdfast/fsm/internal/rdbenc"
)

// Snapshot is the state after one entry. It does not change any more.
type Snapshot struct {
	dbs       []*keyspace
	index     uint64
	clock     Millis
	steady    Millis       // clock, on the scale of slot.used
	parts     []frozenPart // in the order of the table
	functions *functions

	hasFieldDeadlines bool // the file needs the version that can hold them
}

// Index returns the index of the last entry in the snapshot.
func (s *Snapshot) Index() uint64 { return s.index }

// Clock returns the clock of the log at that entry.
func (s *Snapshot) Clock() Millis { return s.clock }

// Release frees the memory. The snapshot must not be used again.
func (s *Snapshot) Release() { s.dbs, s.parts = nil, nil }

// Digest returns 40 hexadecimal digits that depend on every key, value and deadline. Without
// any key it returns zeros.
func (s *Snapshot) Digest() string {
	hash := sha1.New()
	out := &rdbenc.Writer{To: hash}
	for db, keys := range s.dbs {
		keys.walk(0, func(s *slot) bool {
			out.Buf = append(out.Buf, byte(db), s.value().rdbType())
			out.Buf = binary.BigEndian.AppendUint64(out.Buf, uint64(s.deadline))
			out.Buf = rdbenc.AppendString(out.Buf, s.key())
			s.value().writeRDB(out)
			out.FlushIfLarge()
			return true
		})
	}
	out.Flush()
	if out.Written() == 0 {
		return strings.Repeat("0", 2*sha1.Size)
	}
	return hex.EncodeToString(hash.Sum(nil))
}

// Snapshot returns the present state, for WriteTo and Digest. It takes the same time for large
// and small values. Entries may be applied while the snapshot is in use.
func (m *Machine) Snapshot() *Snapshot {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := &Snapshot{index: m.index, clock: m.clock, steady: m.steady(m.clock), functions: m.functions.Load()}
	for _, p := range parts {
		s.parts = append(s.parts, p.freeze(&m.state))
	}
	s.dbs = make([]*keyspace, len(m.dbs))
	for i, d := range m.dbs {
		s.dbs[i] = d.keys.snapshot()
		s.hasFieldDeadlines = s.hasFieldDeadlines || len(d.timedHashes.Items()) > 0
	}
	m.epoch++
	return s
}
