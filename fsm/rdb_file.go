package fsm

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"

	"holdfast/fsm/internal/container"
	"holdfast/fsm/internal/rdbenc"
	"holdfast/internal/keytext"
)

// rdbReader reads keys and values from an RDB file or a DUMP payload.
type rdbReader struct {
	rdbenc.Reader

	valkey bool // the input is from Valkey 9, where types from 22 on and the opcode 0xf3 have other meanings

	recounts  bool // option: as in Redis, accept a stream whose stored length is wrong, and use its actual length
	recounted bool // the last value read was a stream whose stored length was wrong

	templates map[uint64][][]byte // the field names of each hash template so far, by its id

	short str // buffer that is reused for short string values: see stringValue

	// Buffers that are reused for each hash, because a node collects no garbage while it loads a snapshot.
	field  hashField
	fields container.Packed
}

func newRDBReader(r io.Reader, unpackLimit uint64) *rdbReader {
	return &rdbReader{Reader: rdbenc.NewReader(r, unpackLimit)}
}

// rdbKey is a key with its value and metadata, as read from an RDB file. The key's name and a short string value are
// valid only until the next key is read.
type rdbKey struct {
	db       uint64
	key      []byte
	deadline Millis // 0 if the key never expires
	idle     Millis // time since the key was last accessed; -1 if the file does not say
	uses     uint8  // LFU access counter; 0 if the file does not say
	value    value
	foreign  string // name of the value's type if Holdfast does not support it; otherwise ""

	recounted bool // the value is a stream whose stored length was wrong: see DumpedKey.Recounted
	revoked   bool // the key has the revokedMark
	blessed   bool // the key has rdbenc.OpNoEvict
}

// rdbVisitor holds the callbacks that receive the contents of an RDB file. An error from a callback aborts the reading.
type rdbVisitor struct {
	aux func(name string, data []byte) error
	key func(rdbKey) error

	library func(source []byte) error // receives the source of each function library; may be nil

	// lenient accepts two defects that Redis has written: empty collections, which are passed with a nil value, and
	// streams whose stored length is wrong. It also obeys revokedMark, as Redis does.
	lenient bool
}

// readRDB reads an RDB file, passes its contents to visit, and verifies its checksum. An error names the offset in the
// file.
func readRDB(from io.Reader, visit rdbVisitor) error {
	in := newRDBReader(bufio.NewReaderSize(from, DumpBuffer), math.MaxUint64)
	err := in.file(visit)
	in.Release()
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("unexpected end of file")
	}
	if err != nil {
		return fmt.Errorf("RDB file, offset %d: %w", in.Offset(), err)
	}
	return nil
}

func (r *rdbReader) file(visit rdbVisitor) error {
	version, err := r.Header()
	if err != nil {
		return err
	}
	r.valkey = version >= rdbenc.VersionValkey
	k := rdbKey{idle: -1}
	for {
		op, err := r.Byte()
		if err != nil {
			return err
		}
		switch op {
		case rdbenc.OpEOF:
			return r.VerifyChecksum(version)
		case rdbenc.OpSelectDB:
			k.db, err = r.Length()
		case rdbenc.OpExpireMillis:
			k.deadline, err = r.deadline(8)
		case rdbenc.OpExpire:
			var deadline Millis
			deadline, err = r.deadline(4)
			k.revoked = deadline == revokedMark*1000
			if visit.lenient || !k.revoked {
				k.deadline = deadline
			}
		case rdbenc.OpResizeDB:
			err = r.SkipLengths(2)
		case rdbenc.OpSlotInfo:
			err = r.SkipLengths(3)
		case rdbenc.OpIdle:
			var seconds uint64
			seconds, err = r.Length()
			k.idle = Millis(min(seconds, math.MaxUint32)) * 1000
		case rdbenc.OpFreq:
			k.uses, err = r.Byte()
		case rdbenc.OpFunction2:
			err = r.library(visit)
		case rdbenc.OpFunction:
			err = errOldFunctions
		case rdbenc.OpModuleAux:
			err = r.SkipModuleAux()
		case rdbenc.OpKeyMeta:
			if r.valkey {
				return errors.New("the file was saved during a slot migration: save it again when that has ended")
			}
			err = r.SkipKeyMeta()
		case rdbenc.OpTemplates:
			if r.valkey {
				return errors.New("unsupported opcode 242: the inline updates of Valkey 9.2")
			}
			err = r.template()
		case rdbenc.OpAux:
			err = r.aux(visit)
		default:
			if op == rdbenc.OpNoEvict && !r.valkey {
				k.blessed = true
				continue
			}
			if op >= rdbenc.FirstOp {
				return fmt.Errorf("unknown opcode %d%s", op, newerAdvice)
			}
			err = r.key(op, &k, visit)
			k.deadline, k.idle, k.uses, k.revoked, k.blessed = 0, -1, 0, false, false
		}
		if err != nil {
			return err
		}
	}
}

// deadline reads a key's expiry time from an RDB file: a Unix time in seconds if size is 4 bytes, or in milliseconds if
// it is 8.
func (r *rdbReader) deadline(size int) (Millis, error) {
	b, err := r.Fixed(size)
	if err != nil {
		return 0, err
	}
	if size == 4 {
		return max(1, Millis(binary.LittleEndian.Uint32(b))*1000), nil
	}
	return max(1, Millis(binary.LittleEndian.Uint64(b))), nil // at least 1, because the deadline 0 would mean never
}

func (r *rdbReader) aux(visit rdbVisitor) error {
	name, err := r.String()
	if err != nil {
		return err
	}
	data, err := r.String()
	if err != nil || visit.aux == nil {
		return err
	}
	return visit.aux(string(name), data)
}

func (r *rdbReader) library(visit rdbVisitor) error {
	source, err := r.String()
	if err != nil || visit.library == nil {
		return err
	}
	return visit.library(source)
}

// key reads a key and its value of the RDB type kind into k, and passes k to visit.key.
func (r *rdbReader) key(kind byte, k *rdbKey, visit rdbVisitor) (err error) {
	k.key, err = r.StringInto(k.key)
	if err != nil {
		return err
	}
	r.recounts, r.recounted = visit.lenient, false
	if foreign := rdbForeign[kind]; foreign.skip != nil && r.knows(kind) {
		k.value, k.foreign = nil, foreign.name
		err = foreign.skip(r)
	} else {
		k.foreign = ""
		if kind == rdbString {
			k.value, err = r.stringValue(k.key)
		} else {
			k.value, err = r.value(kind)
		}
		if visit.lenient && errors.Is(err, errEmpty) {
			k.value, err = nil, nil
		}
	}
	if k.blessed {
		k.value, k.foreign = nil, "key that BLESS protects from eviction"
	}
	if err == nil {
		k.recounted = r.recounted
		err = visit.key(*k)
	}
	if err != nil {
		return fmt.Errorf("key %s: %w", keytext.Of(string(k.key)), err)
	}
	return nil
}

// stringValue reads the string value of key. To save allocations, all short strings are returned in the same reused
// buffer, so they are valid only until the next call; newObject copies them anyway.
func (r *rdbReader) stringValue(key []byte) (value, error) {
	b, err := r.StringInto(r.short.b)
	r.short.b = b
	if len(key)+len(b) <= maxShort {
		return &r.short, err
	}
	r.short.b = nil
	return &str{b: b}, err
}
