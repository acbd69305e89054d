package rdbenc

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"holdfast/fsm/crc"
)

// Layout of an RDB file, the format of Redis. It is also the format of snapshots:
//
//	"REDIS" version(4 digits) | { AUX name value } | { database } | EOF | CRC-64
//	database: SELECTDB n | RESIZEDB keys expires | { [EXPIRETIME_MS deadline] type key value }
//
// State that only Holdfast has is in AUX fields, which other programs skip. Equal states have
// equal files: databases and keys are in a fixed order.
const (
	Version               = 10 // of Redis 7.0
	VersionFieldDeadlines = 12 // of Redis 7.4, the first with deadlines of hash fields
	VersionValkey         = 80 // of Valkey 9.0, whose files begin with "VALKEY" and 3 digits
)

// The latest versions of files that are read.
const (
	maxVersion       = 15 // of Redis 8.10
	maxVersionValkey = 81 // of Valkey 9.2
)

// Opcodes stand where the type of the next key could.
const (
	OpTemplates    = 0xf2 // the field names that hashes share, in Redis 8.10
	OpKeyMeta      = 0xf3 // in Valkey, a slot that is being imported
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

// jones is the table of Redis's CRC-64: Jones's polynomial, reflected, without the inversions
// of hash/crc64 at both ends.
var jones = crc.MakeTable(0x95ac9329ac4bc9b5)

// UpdateCRC adds p to a checksum, which begins as 0.
func UpdateCRC(sum uint64, p []byte) uint64 { return ^jones.Update(^sum, p) }

// Header reads the beginning of a file. Exactly the files of Valkey 9 have a version from VersionValkey on.
func (r *Reader) Header() (version int, err error) {
	magic, err := r.Fixed(9)
	if err != nil {
		return 0, err
	}
	digits, known := strings.CutPrefix(string(magic), "REDIS")
	least, most := 1, maxVersion
	if !known {
		digits, known = strings.CutPrefix(string(magic), "VALKEY")
		least, most = VersionValkey, maxVersionValkey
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

// VerifyChecksum reads the checksum that follows OpEOF from version 5 on, and compares it with that of the bytes consumed.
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
	if got := binary.LittleEndian.Uint64(b); got != 0 && got != want { // 0: written without a checksum
		return fmt.Errorf("checksum mismatch (stored %016x, computed %016x): the file is corrupt", got, want)
	}
	return nil
}
