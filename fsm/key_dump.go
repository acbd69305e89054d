package fsm

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"

	"holdfast/fsm/internal/rdbenc"
)

// dumpFooter is the length in bytes of the version and the checksum that end a DUMP payload. The layout is that of
// Redis:
//
//	type u8 | value | RDB version u16 | CRC-64 of everything before it u64
const dumpFooter = 2 + 8

var (
	errBusyKey = NewError("BUSYKEY", "Target key name already exists.")
	errPayload = NewError("ERR", "DUMP payload version or checksum are wrong")
	errData    = NewError("ERR", "Bad data format")
)

func dumpCommand(tx *Tx, args [][]byte) (Reply, error) {
	s := tx.lookup(args[1])
	if s.missing() {
		return Nil, nil
	}
	v := s.value()
	if h, ok := v.(*hash); ok && h.deadlines != nil && tx.passed(h.deadlines.earliest) {
		v = h.live(tx)
	}
	return Bulk(dumpOf(v)), nil
}

// dumpOf returns the DUMP payload of a value. The payload declares the RDB version of Redis 7.0, or that of 7.4 for a
// hash with field deadlines, whose type needs it.
func dumpOf(v value) []byte {
	version := uint16(rdbenc.Version)
	if v.rdbType() == rdbHashMetadata {
		version = rdbenc.VersionFieldDeadlines
	}
	var dump bytes.Buffer
	w := &rdbenc.Writer{To: &dump, Buf: []byte{v.rdbType()}}
	v.writeRDB(w)
	w.FinishDump(version)
	return dump.Bytes()
}

// dumpBody checks the footer of a DUMP payload, and returns the bytes before the footer and the RDB version. It accepts
// the RDB versions up to that of Redis 7.4. The last parameter, which is true from cluster version 3 on, also admits
// the newer versions that isCurrentDump lists.
func dumpBody(dump []byte, current bool) (body []byte, version int, err error) {
	at := len(dump) - dumpFooter
	if at < 0 {
		return nil, 0, errPayload
	}
	version = int(binary.LittleEndian.Uint16(dump[at:]))
	if version > rdbenc.VersionFieldDeadlines && !(current && isCurrentDump(version)) ||
		binary.LittleEndian.Uint64(dump[at+2:]) != rdbenc.UpdateCRC(0, dump[:at+2]) {
		return nil, 0, errPayload
	}
	return dump[:at], version, nil
}

// isCurrentDump reports whether an RDB version is one of those that RESTORE accepts only from cluster version 3 on: the
// versions of Redis 8.6 to 8.10, and of Valkey 9. The list must stay fixed even when RDB files of later versions become
// readable, because a RESTORE must have the same result when the log is replayed.
func isCurrentDump(version int) bool {
	return 13 <= version && version <= 15 || version == 80 || version == 81
}

// readDump decodes the value in a DUMP payload. The second parameter limits the total size in bytes to which the
// payload's compressed strings may expand. The third is true from cluster version 3 on: it admits newer RDB versions
// (see dumpBody), and reports an expansion beyond the limit as errOOM instead of errData.
func readDump(dump []byte, most int, current bool) (value, error) {
	body, version, err := dumpBody(dump, current)
	if err != nil {
		return nil, err
	}
	in := newRDBReader(bytes.NewReader(body), uint64(min(max(most, 0), maxStringBytes)))
	in.valkey = version >= rdbenc.VersionValkey
	kind, err := in.Byte()
	if err != nil || kind > rdbStream5 || kind > rdbHashListpackEx && !isCurrentDump(version) {
		return nil, errData
	}
	v, err := in.value(kind)
	if in.OverLimit() && current {
		return nil, errOOM
	}
	if err != nil || in.Offset() != int64(len(body)) {
		return nil, errData
	}
	return v, nil
}

// AdaptDump returns a DUMP payload of any release of Redis or Valkey in a form that RESTORE takes. It returns nil for a
// hash with a template, which must be read by commands, and an error for a type that Holdfast lacks. It leaves other
// faults to RESTORE.
func AdaptDump(dump []byte) ([]byte, error) {
	at := len(dump) - dumpFooter
	if at < 1 {
		return dump, nil
	}
	kind, version := dump[0], int(binary.LittleEndian.Uint16(dump[at:]))
	in := newRDBReader(bytes.NewReader(dump[1:at]), maxStringBytes)
	in.valkey = version >= rdbenc.VersionValkey
	isLoadable := in.knows(kind) && rdbLoaders[kind] != nil || in.valkey && kind == rdbValkeyHash
	switch {
	case in.knows(kind) && (kind == rdbHashListpackOwn || kind == rdbHashArrayOwn):
		return nil, nil
	case isLoadable && (version <= rdbenc.VersionFieldDeadlines || isCurrentDump(version)):
		return dump, nil
	}
	v, err := in.value(kind)
	if err != nil {
		return nil, err
	}
	return dumpOf(v), nil
}

// restoreOptions are the options of RESTORE.
type restoreOptions struct {
	replace, absolute bool
	idle, freq        int64 // values of IDLETIME (seconds) and FREQ; -1 if the option is absent
}

func parseRestore(args [][]byte) (o restoreOptions, err error) {
	o.idle, o.freq = -1, -1
	for i := 4; i < len(args); i++ {
		more := i+1 < len(args)
		switch {
		case is(args[i], "REPLACE"):
			o.replace = true
		case is(args[i], "ABSTTL"):
			o.absolute = true
		case is(args[i], "IDLETIME") && more && o.freq < 0:
			i++
			o.idle, err = accessStatArg(args[i], "IDLETIME", math.MaxInt64, "must be >= 0")
			if err != nil {
				return o, err
			}
		case is(args[i], "FREQ") && more && o.idle < 0:
			i++
			o.freq, err = accessStatArg(args[i], "FREQ", maxUses, "must be >= 0 and <= 255")
			if err != nil {
				return o, err
			}
		default:
			return o, ErrSyntax
		}
	}
	return o, nil
}

func accessStatArg(arg []byte, name string, most int64, rule string) (int64, error) {
	n, err := intArg(arg)
	if err == nil && (n < 0 || n > most) {
		err = NewError("ERR", fmt.Sprintf("Invalid %s value, %s", name, rule))
	}
	return n, err
}

func restoreCommand(tx *Tx, args [][]byte) (Reply, error) {
	o, err := parseRestore(args)
	if err != nil {
		return nil, err
	}
	there := tx.exists(args[1])
	if there && !o.replace {
		return nil, errBusyKey
	}
	ttl, err := intArg(args[2])
	if err != nil {
		return nil, err
	}
	if ttl < 0 {
		return nil, NewError("ERR", "Invalid TTL value, must be >= 0")
	}
	v, err := tx.loadPayload(args[3])
	if err != nil {
		return nil, err
	}
	if !tx.since(payloadVersion(args)) {
		return nil, errData
	}
	deadline := Millis(ttl)
	if ttl != 0 && !o.absolute {
		deadline += tx.Now()
	}
	if ttl != 0 && deadline <= tx.horizon() || !tx.reapRestored(v) {
		if there {
			tx.del(args[1])
			tx.changed(genericEvent, "del", args[1])
		}
		return OK, nil
	}
	tx.del(args[1])
	tx.put(args[1], v, deadline)
	tx.restoreUse(args[1], o)
	tx.changed(genericEvent, "restore", args[1])
	return OK, nil
}

// loadPayload decodes the payload of a RESTORE with readDump, and charges the work to a calling script's step budget.
// The payload's compressed strings may expand to the size of the free memory or to 1 MiB, whichever is more.
func (tx *Tx) loadPayload(payload []byte) (value, error) {
	tx.supplement(4 * len(payload)) // charge a script's steps before decoding, because a payload may turn out to be corrupt only at its end
	most := 1 << 20                 // limit on decompressed bytes; a read-only Tx never gets more, because many run concurrently
	if !tx.readOnly {
		most = max(tx.m.room(), most)
	}
	v, err := readDump(payload, most, tx.since(currentPayloads))
	if err != nil {
		return nil, err
	}
	tx.supplement(elementWork * elements(v))
	return v, nil
}

// reapRestored deletes the expired fields of v, if v is a hash that RESTORE has decoded. It returns false if no field
// is left.
func (tx *Tx) reapRestored(v value) bool {
	h, ok := v.(*hash)
	if !ok || h.deadlines == nil {
		return true
	}
	h.deleteExpired(tx.horizon(), math.MaxInt)
	if !h.updateDeadlines() {
		h.deadlines = nil
	}
	return h.len() > 0
}

// payloadVersion is the Command.OptionsVersion of RESTORE. It returns the first cluster version that accepts the
// payload's RDB version and value type, or 0 if the payload needs no particular one.
func payloadVersion(args [][]byte) Version {
	if len(args) > 3 && len(args[3]) > 0 {
		if at := len(args[3]) - dumpFooter; at >= 0 && isCurrentDump(int(binary.LittleEndian.Uint16(args[3][at:]))) {
			return currentPayloads
		}
		if kind := args[3][0]; kind == rdbStream || kind == rdbStream2 || kind == rdbStream3 {
			return streamPayloads
		}
	}
	return 0
}
