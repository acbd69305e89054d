package fsm

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"strconv"
)

// WriteTo writes the snapshot as an RDB file for redis-server 7.0, or for 7.4 if a hash field
// has a deadline. Equal states are written as equal bytes. Afterwards the snapshot has no keys any more: it holds old
// values in memory while clients write new ones, so it forgets what is written.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) {
	return s.write(w, true, func(out *rdbWriter) {
		for i, frozen := range s.parts {
			frozen(func(suffix, value string) {
				out.aux(parts[i].aux+suffix, value)
				out.flushIfLarge()
			})
		}
	})
}

// WriteKeys writes only the keys and the function libraries, for other programs. It leaves out what only Holdfast needs,
// such as the passwords of users. The snapshot stays as it is.
func (s *Snapshot) WriteKeys(w io.Writer) (int64, error) {
	return s.write(w, false, func(*rdbWriter) {})
}

// pieceBytes is how much is written at a time. This takes half a millisecond, so a writer that
// pauses between two pieces disturbs nobody.
const pieceBytes = 64 << 10

func (s *Snapshot) write(w io.Writer, forget bool, fields func(*rdbWriter)) (int64, error) {
	buffered := bufio.NewWriterSize(w, pieceBytes)
	out := &rdbWriter{w: buffered}
	version, redis := rdbVersion, "7.0.15"
	if s.hasFieldDeadlines {
		version, redis = rdbVersionFieldDeadlines, "7.4.0"
	}
	out.buf = fmt.Appendf(nil, "REDIS%04d", version)
	out.aux("redis-ver", redis)
	out.aux("redis-bits", "64")
	out.aux("ctime", strconv.FormatInt(int64(s.clock/1000), 10))
	fields(out)
	out.functions(s.functions)
	for db, keys := range s.dbs {
		if keys.keys > 0 {
			out.database(db, keys, s.steady, forget)
		}
	}
	out.buf = append(out.buf, rdbEOF)
	out.flush()
	out.buf = binary.LittleEndian.AppendUint64(out.buf, out.crc)
	out.flush()
	if out.err == nil {
		out.err = buffered.Flush()
	}
	return out.n, out.err
}

func (w *rdbWriter) database(db int, keys *keyspace, clock Millis, forget bool) {
	w.buf = appendRDBLength(append(w.buf, rdbSelectDB), uint64(db))
	w.buf = appendRDBLength(append(w.buf, rdbResizeDB), uint64(keys.keys))
	w.buf = appendRDBLength(w.buf, uint64(keys.expires))
	keys.all(forget, func(s *slot) bool {
		if s.deadline != 0 {
			w.buf = binary.LittleEndian.AppendUint64(append(w.buf, rdbExpireMillis), uint64(s.deadline))
		}
		if s.used != 0 { // otherwise nobody knows it
			w.buf = appendRDBLength(append(w.buf, rdbIdle), uint64(clock.seconds()-s.used))
			if s.uses != 0 {
				w.buf = append(w.buf, rdbFreq, s.uses)
			}
		}
		w.buf = appendRDBString(append(w.buf, s.value().rdbType()), s.key())
		s.value().writeRDB(w)
		w.flushIfLarge()
		return w.err == nil
	})
}
