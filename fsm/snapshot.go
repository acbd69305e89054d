package fsm

import (
	"crypto/sha1"
	"encoding/binary"
	"encoding/hex"
	"strings"

	"holdfast/fsm/internal/rdbenc"
	"holdfast/fsm/session"
)

// Snapshot is an immutable view of the state after one entry.
//
// Writing or hashing a large state takes far too long to pause Apply, and copying it first would double the memory. A
// snapshot therefore shares its data with the live state, which copies each piece before it next changes it
// (copy-on-write). Under the machine's lock, Machine.Snapshot copies only each database's directory of buckets,
// captures the parts of the state other than keys, and increments Machine.epoch. The snapshot can then be read without
// a lock while entries are applied. The invariants are:
//
//  1. A bucket whose epoch is below Machine.epoch may be in a snapshot, and its slots are never changed. A write first
//     replaces the bucket with a copy of the current epoch (keyspace.own). Otherwise the file would mix in later
//     writes, which the log would then apply a second time.
//  2. Copying a bucket flags its slots as shared, and a shared object is cloned before it is changed (database.own).
//     Handlers must therefore get a value that they want to change through edit or Tx.own, never through get (all in
//     tx.go). A large collection's clone shares its tree nodes or chunks in turn: see container.Owner. Deadlines and
//     access statistics live in the slot, so changing them clones no object.
//  3. Every other field of the state has a row in parts, whose freeze function either copies the field or captures a
//     value that is only ever replaced, never modified.
//  4. Nodes take snapshots at different times, so no reply, charge of work or memory figure may depend on whether
//     something was copied. Otherwise the nodes would diverge.
//  5. Equal states are written as equal bytes, whatever their history, because nodes compare digests of these bytes.
//
// Snapshots are not reference-counted. After each one, a bucket or object is copied on its first change even if the
// snapshot is long gone, and the garbage collector frees the old version. To limit the extra memory, WriteTo lets go of
// each bucket once it is written.
//
// TestAgreement, TestKeyspace and TestParts guard these rules. See docs/internals/keyspace.md#data-structures.
type Snapshot struct {
	dbs       []*keyspace
	revoking  []session.Index // the session index of each database in which a revoke is in force; empty for the others
	index     uint64
	clock     Millis
	steady    Millis       // the snapshot's time on the clock that is never set back (state.steady), by which slot.used is measured
	parts     []frozenPart // the state other than keys, in the order of the package-level table named parts
	functions *functions

	hasFieldDeadlines bool // some hash field has a deadline, which needs a newer RDB version
}

// Index returns the index of the last entry in the snapshot.
func (s *Snapshot) Index() uint64 { return s.index }

// Clock returns the log's clock as of the snapshot's last entry.
func (s *Snapshot) Clock() Millis { return s.clock }

// Release drops the snapshot's references to the state, so that their memory can be freed. The snapshot must not be
// used again.
func (s *Snapshot) Release() { s.dbs, s.revoking, s.parts = nil, nil, nil }

// Digest returns a SHA-1, as 40 hexadecimal digits, of every key, value and deadline. It is all zeros if there are no
// keys, as after WriteTo. It is not the digest that nodes compare to detect divergence, which hashes the output of
// WriteTo and so covers the whole state.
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

// Snapshot returns an immutable view of the current state, for WriteTo and Digest. It copies no values, so its cost
// does not depend on their size. Entries may be applied while the snapshot is in use.
func (m *Machine) Snapshot() *Snapshot {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := &Snapshot{index: m.index, clock: m.clock, steady: m.steady(m.clock), functions: m.functions.Load()}
	for _, p := range parts {
		s.parts = append(s.parts, p.freeze(&m.state))
	}
	s.dbs = make([]*keyspace, len(m.dbs))
	s.revoking = make([]session.Index, len(m.dbs))
	for i, d := range m.dbs {
		s.dbs[i] = d.keys.snapshot()
		if d.sessions.Revokes() > 0 {
			s.revoking[i] = d.sessions.Frozen()
		}
		s.hasFieldDeadlines = s.hasFieldDeadlines || len(d.timedHashes.Items()) > 0
	}
	m.epoch++
	return s
}
