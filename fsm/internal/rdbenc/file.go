package rdbenc

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"holdfast/fsm/crc"
)

// Versions of RDB, the file format of Redis and also of Holdfast's snapshots. A file has this layout:
//
//	"REDIS" version(4 digits) | { AUX name value } | { database } | EOF | CRC-64
//	database: SELECTDB n | RESIZEDB keys expires | { [EXPIRETIME_MS deadline] type key value }
//
// State that only Holdfast has is in AUX fields, which other programs skip. Equal states give identical files, because
// databases and keys are written in a fixed order.
const (
	Version               = 10 // the RDB version of Redis 7.0
	VersionFieldDeadlines = 12 // the RDB version of Redis 7.4, the first with deadlines of hash fields
	VersionValkey         = 80 // the RDB version of Valkey 9.0, whose files begin with "VALKEY" and 3 digits
)

// The opcodes of an RDB file. An opcode appears in place of the type byte that begins a key.
const (
	FirstOp        = 0xe0 // no release of Redis or Valkey has a type as high as this
	OpNoEvict      = 0xf1 // BLESS of Redis 8.12 protects the next key from eviction
	OpTemplates    = 0xf2 // hash templates of Redis 8.10: field names that several hashes share
	OpKeyMeta      = 0xf3 // module metadata of the next key; in Valkey, a slot that is being imported
	OpSlotInfo     = 0xf4
	OpFunction2    = 0xf5
	OpFunction     = 0xf6
	OpModuleAux    = 0xf7
	OpIdle         = 0xf8
	OpFreq         = 0xf9
	OpAux          = 0xfa
	OpResizeDB     = 0xfb
	OpExpireMillis = 0xfc
	OpExpire       = 0xfd
	OpSelectDB     = 0xfe
	OpEOF          = 0xff
)

// jones is the lookup table of Redis's CRC-64, which uses Jones's polynomial in reflected form. Unlike hash/crc64,
// Redis does not invert the checksum before and after an update: see UpdateCRC.
var jones = crc.MakeTable(0x95ac9329ac4bc9b5)

// UpdateCRC adds p to an RDB checksum (Redis's CRC-64), whose initial value is 0.
func UpdateCRC(sum uint64, p []byte) uint64 { return ^jones.Update(^sum, p) }

// Header reads the magic string at the start of an RDB file, and returns the file's version. The version is at least
// VersionValkey if and only if the file is from Valkey 9 or later. It accepts later versions than this release knows,
// because each has only added types and opcodes.
func (r *Reader) Header() (version int, err error) {
	magic, err := r.Fixed(9)
	if err != nil {
		return 0, err
	}
	digits, known := strings.CutPrefix(string(magic), "REDIS")
	least, most := 1, VersionValkey-1
	if !known {
		digits, known = strings.CutPrefix(string(magic), "VALKEY")
		least, most = VersionValkey, 999
	}
	version, err = strconv.Atoi(digits)
	if !known || err != nil {
		return 0, fmt.Errorf("not an RDB file: starts with %q", magic)
	}
	if version < least || version > most {
		return 0, fmt.Errorf("unsupported RDB version %d: want %d to %d", version, least, most)
	}
	return version, nil
}

// VerifyChecksum reads the checksum that follows OpEOF from RDB version 5 on, and compares it with the checksum of the
// bytes read so far.
func (r *Reader) VerifyChecksum(version int) error {
	r.Release()
	want := r.crc
	if version < 5 {
		return nil
	}
	b, err := r.Fixed(8)
	if err != nil {
		return err
	}
	if got := binary.LittleEndian.Uint64(b); got != 0 && got != want { // a stored 0 means that the file was written without a checksum
		return fmt.Errorf("checksum mismatch (stored %016x, computed %016x): the file is corrupt", got, want)
	}
	return nil
}
