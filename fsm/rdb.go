package fsm

import "holdfast/fsm/crc"

// Layout of an RDB file, the format of Redis. It is also the format of snapshots:
//
//	"REDIS" version(4 digits) | { AUX name value } | { database } | EOF | CRC-64
//	database: SELECTDB n | RESIZEDB keys expires | { [EXPIRETIME_MS deadline] type key value }
//
// State that only Holdfast has is in AUX fields, which other programs skip. Equal states have
// equal files: databases and keys are in a fixed order.
const (
	rdbVersion               = 10 // of Redis 7.0
	rdbVersionFieldDeadlines = 12 // of Redis 7.4, the first with deadlines of hash fields
	rdbVersionValkey         = 80 // of Valkey 9.0, whose files begin with "VALKEY" and 3 digits

	rdbTemplates    = 0xf2 // the field names that hashes share, in Redis 8.10
	rdbKeyMeta      = 0xf3 // in Valkey, a slot that is being imported
	rdbSlotInfo     = 0xf4
	rdbFunction2    = 0xf5
	rdbFunction     = 0xf6
	rdbModuleAux    = 0xf7
	rdbIdle         = 0xf8
	rdbFreq         = 0xf9
	rdbAux          = 0xfa
	rdbResizeDB     = 0xfb
	rdbExpireMillis = 0xfc
	rdbExpire       = 0xfd
	rdbSelectDB     = 0xfe
	rdbEOF          = 0xff
)

// jones is the table of Redis's CRC-64: Jones's polynomial, reflected, without the inversions
// of hash/crc64 at both ends.
var jones = crc.MakeTable(0x95ac9329ac4bc9b5)

func updateCRC(sum uint64, p []byte) uint64 { return ^jones.Update(^sum, p) }
