package fsm

import (
	"errors"
	"io"
	"iter"
	"slices"
)

// DumpedKey is a key of an RDB file, or a library of functions, for programs that copy it to another server.
type DumpedKey struct {
	DB       uint64
	Key      []byte
	Deadline Millis // 0 means never
	Type     string // as in the answer of TYPE; of unsupported values the name in rdbForeign
	Empty    bool   // a collection without elements: some versions of Redis have written them
	Library  []byte // the source for FUNCTION LOAD, if this is a library. Then Key is its name, and nothing else is set

	// Record is what the session index knows of the key, for SESSION RESTORE. Only an Undo sets it.
	Record []byte

	// Recounted says that the stored length of a stream differs from the number of its entries, which counts. Redis loads such files.
	Recounted bool

	value value // nil if it is unsupported or empty
}

// Foreign reports whether Holdfast does not support the value. Type says what it is.
func (k *DumpedKey) Foreign() bool { return k.value == nil && !k.Empty && k.Library == nil }

// Text returns the value of a string, or false for other types.
func (k *DumpedKey) Text() ([]byte, bool) {
	return bytesOf(k.value)
}

// Dump returns the value for RESTORE. The key must be neither foreign nor empty, and no library.
func (k *DumpedKey) Dump() []byte { return dumpOf(k.value) }

// dumped returns a copy that stays valid.
func (k rdbKey) dumped() DumpedKey {
	key := DumpedKey{DB: k.db, Key: slices.Clone(k.key), Deadline: k.deadline, Type: k.foreign, Empty: k.value == nil && k.foreign == ""}
	if k.value != nil {
		key.Recounted = k.recounted
		key.Type, key.value = k.value.kind(), newObject(k.key, k.value).value()
	}
	return key
}

// DumpBuffer is the size of a bufio.Reader that ReadDump and Replay.Load use as it is. Afterwards it holds what follows the file.
const DumpBuffer = 256 << 10

var errEnough = errors.New("enough")

// ReadDump reads the keys and the libraries of an RDB file and checks the whole file. If there is an error, it
// comes with the last pair and names the offset.
func ReadDump(r io.Reader) iter.Seq2[DumpedKey, error] {
	return func(yield func(DumpedKey, error) bool) {
		err := readRDB(r, rdbVisitor{lenient: true, key: func(k rdbKey) error {
			if !yield(k.dumped(), nil) {
				return errEnough
			}
			return nil
		}, library: func(source []byte) error {
			name, err := libraryName(string(source))
			if err == nil && !yield(DumpedKey{Key: []byte(name), Library: source}, nil) {
				err = errEnough
			}
			return err
		}})
		if err != nil && !errors.Is(err, errEnough) {
			yield(DumpedKey{}, err)
		}
	}
}

// All returns the libraries and the keys, expired ones too.
func (s *Snapshot) All() iter.Seq[DumpedKey] {
	return func(yield func(DumpedKey) bool) {
		more := s.libraries(yield)
		for db, keys := range s.dbs {
			keys.walk(0, func(k *slot) bool {
				more = more && yield(dumpSlot(db, k))
				return more
			})
		}
	}
}

// libraries yields the libraries, and reports whether yield wants more.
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
