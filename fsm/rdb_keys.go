package fsm

import (
	"errors"
	"io"
	"iter"
	"slices"
)

// DumpedKey is a key or a function library from an RDB file or a snapshot, for tools that copy it to another server.
type DumpedKey struct {
	DB       uint64
	Key      []byte
	Deadline Millis // 0 if the key never expires
	Type     string // the type as TYPE reports it; for an unsupported value, a description such as "module value"
	Empty    bool   // the value is a collection without elements, which some versions of Redis have written
	// Library is the source for FUNCTION LOAD if this is a function library. Key is then the library's name, and no
	// other field is set.
	Library []byte

	// Record is the key's record in the session index, as an argument for SESSION RESTORE. It is set only in the keys
	// that an Undo yields, and never in those of an RDB file or a snapshot.
	Record []byte

	// Recounted says that the value is a stream whose stored length differed from the number of its entries, and that
	// the actual number was used. Redis also loads such files.
	Recounted bool

	value value // nil for an unsupported type, an empty collection or a library
}

// Foreign reports whether the value has a type that Holdfast does not support, such as a module's. The field Type names
// it.
func (k *DumpedKey) Foreign() bool { return k.value == nil && !k.Empty && k.Library == nil }

// Text returns the value of a string, or false for other types.
func (k *DumpedKey) Text() ([]byte, bool) {
	return bytesOf(k.value)
}

// Dump returns the value as a payload for RESTORE. It must not be called for a library, or if Foreign or Empty is true.
func (k *DumpedKey) Dump() []byte { return dumpOf(k.value) }

// dumped converts k to a DumpedKey, and copies the parts that the reader reuses, so that the result stays valid.
func (k rdbKey) dumped() DumpedKey {
	key := DumpedKey{DB: k.db, Key: slices.Clone(k.key), Deadline: k.deadline, Type: k.foreign, Empty: k.value == nil && k.foreign == ""}
	if k.value != nil {
		key.Recounted = k.recounted
		key.Type, key.value = k.value.kind(), newObject(k.key, k.value).value()
	}
	return key
}

// DumpBuffer is the read buffer size of ReadDump and Replay.Load, in bytes. They use a bufio.Reader of at least this
// size without wrapping it, so the caller can then continue to read whatever follows the RDB file.
const DumpBuffer = 256 << 10

var errStopIteration = errors.New("enough")

// ReadDump iterates over the keys and function libraries of an RDB file, and verifies the whole file. An error is
// yielded last, with a zero DumpedKey, and names the offset in the file.
func ReadDump(r io.Reader) iter.Seq2[DumpedKey, error] {
	return func(yield func(DumpedKey, error) bool) {
		err := readRDB(r, rdbVisitor{lenient: true, key: func(k rdbKey) error {
			if !yield(k.dumped(), nil) {
				return errStopIteration
			}
			return nil
		}, library: func(source []byte) error {
			name, err := LibraryName(string(source))
			if err == nil && !yield(DumpedKey{Key: []byte(name), Library: source}, nil) {
				err = errStopIteration
			}
			return err
		}})
		if err != nil && !errors.Is(err, errStopIteration) {
			yield(DumpedKey{}, err)
		}
	}
}

// All iterates over the snapshot's function libraries and then its keys, including keys that have expired but not
// revoked sessions.
func (s *Snapshot) All() iter.Seq[DumpedKey] {
	return func(yield func(DumpedKey) bool) {
		more := s.libraries(yield)
		for db, keys := range s.dbs {
			keys.walk(0, func(k *slot) bool {
				more = more && (isRevoked(&s.revoking[db], k) || yield(dumpSlot(db, k)))
				return more
			})
		}
	}
}

// libraries yields the snapshot's function libraries. It returns false if yield has stopped the iteration.
func (s *Snapshot) libraries(yield func(DumpedKey) bool) bool {
	for _, l := range s.functions.libraries {
		if !yield(DumpedKey{Key: []byte(l.name), Library: []byte(l.source)}) {
			return false
		}
	}
	return true
}

func dumpSlot(db int, s *slot) DumpedKey {
	return rdbKey{db: uint64(db), key: s.keyBytes(), deadline: s.deadline, value: s.value()}.dumped()
}
