package fsm

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"strconv"

	"holdfast/fsm/internal/rdbenc"
)

// WriteTo writes the snapshot as an RDB file for redis-server 7.0, or for 7.4 if a hash field has a deadline. Equal
// states are written as equal bytes. The snapshot pins old values while clients write new ones, so WriteTo releases
// each key once it is written, and the snapshot has no keys afterwards.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) {
	return s.write(w, true, func(out *rdbenc.Writer) {
		for i, frozen := range s.parts {
			frozen(func(suffix, value string) {
				out.Aux(parts[i].aux+suffix, value)
				out.FlushIfLarge()
			})
		}
	})
}

// WriteKeys writes an RDB file with only the keys and the function libraries, for other software. It omits what only
// Holdfast needs, such as the passwords of users. Unlike WriteTo, it leaves the snapshot intact.
func (s *Snapshot) WriteKeys(w io.Writer) (int64, error) {
	return s.write(w, false, func(*rdbenc.Writer) {})
}

// pieceBytes is the size of the buffer in which a snapshot is written. Producing that much takes about half a
// millisecond, so a writer that pauses between two pieces does not disturb clients.
const pieceBytes = 64 << 10

func (s *Snapshot) write(w io.Writer, forget bool, fields func(*rdbenc.Writer)) (int64, error) {
	buffered := bufio.NewWriterSize(w, pieceBytes)
	out := &rdbenc.Writer{To: buffered}
	version, redis := rdbenc.Version, "7.0.15"
	if s.hasFieldDeadlines {
		version, redis = rdbenc.VersionFieldDeadlines, "7.4.0"
	}
	out.Buf = fmt.Appendf(nil, "REDIS%04d", version)
	out.Aux("redis-ver", redis)
	out.Aux("redis-bits", "64")
	out.Aux("ctime", strconv.FormatInt(int64(s.clock/1000), 10))
	fields(out)
	writeFunctions(out, s.functions)
	for db, keys := range s.dbs {
		if keys.keys > 0 {
			s.writeDatabase(out, db, forget)
		}
	}
	out.FinishFile()
	if err := out.Err(); err != nil {
		return out.Written(), err
	}
	return out.Written(), buffered.Flush()
}

// revokedMark is a deadline in 1970, in seconds, which follows the real deadline of a revoked session whose key has yet to
// be removed. Redis and imports obey a key's last deadline, and so drop the key. A node ignores the mark, because it
// needs the exact state.
const revokedMark = 86_400

func (s *Snapshot) writeDatabase(w *rdbenc.Writer, db int, forget bool) {
	keys, index, clock := s.dbs[db], &s.revoking[db], s.steady
	w.Buf = rdbenc.AppendLength(append(w.Buf, rdbenc.OpSelectDB), uint64(db))
	w.Buf = rdbenc.AppendLength(append(w.Buf, rdbenc.OpResizeDB), uint64(keys.keys))
	w.Buf = rdbenc.AppendLength(w.Buf, uint64(keys.expires))
	keys.all(forget, func(s *slot) bool {
		if s.deadline != 0 {
			w.Buf = binary.LittleEndian.AppendUint64(append(w.Buf, rdbenc.OpExpireMillis), uint64(s.deadline))
		}
		if isRevoked(index, s) {
			w.Buf = binary.LittleEndian.AppendUint32(append(w.Buf, rdbenc.OpExpire), revokedMark)
		}
		if s.used != 0 { // 0 means that the access time is unknown
			w.Buf = rdbenc.AppendLength(append(w.Buf, rdbenc.OpIdle), uint64(clock.seconds()-s.used))
			if s.uses != 0 {
				w.Buf = append(w.Buf, rdbenc.OpFreq, s.uses)
			}
		}
		w.Buf = rdbenc.AppendString(append(w.Buf, s.value().rdbType()), s.key())
		s.value().writeRDB(w)
		w.FlushIfLarge()
		return w.Err() == nil
	})
}
