package fsm

import (
	"fmt"

	"holdfast/fsm/internal/rdbenc"
)

// The types of values in an RDB file. Redis adds a type when it introduces a more compact
// form, and still reads all older ones.
const (
	rdbString          = 0
	rdbList            = 1
	rdbSet             = 2
	rdbZset            = 3 // sorted set with scores as text
	rdbHash            = 4
	rdbZset2           = 5 // sorted set with scores as binary doubles
	rdbModule          = 6 // module value from a pre-release of Redis 4.0
	rdbModule2         = 7
	rdbHashZipmap      = 9
	rdbListZiplist     = 10
	rdbSetIntset       = 11
	rdbZsetZiplist     = 12
	rdbHashZiplist     = 13
	rdbListQuicklist   = 14 // list as a sequence of ziplists
	rdbStream          = 15
	rdbHashListpack    = 16
	rdbZsetListpack    = 17
	rdbListQuicklist2  = 18 // list as a sequence of listpacks
	rdbStream2         = 19 // stream of Redis 7.0, which adds counters of the entries added and read
	rdbSetListpack     = 20
	rdbStream3         = 21 // stream of Redis 7.2, which adds each consumer's active time
	rdbHashMetadataPre = 22 // hash with field deadlines, from a pre-release of Redis 7.4
	rdbHashListpackPre = 23 // listpack hash with field deadlines, from a pre-release of Redis 7.4
	rdbHashMetadata    = 24 // hash with field deadlines
	rdbHashListpackEx  = 25 // listpack hash with field deadlines
	rdbStream4         = 26 // stream of Redis 8.6, which adds the state of XADD IDMP
	rdbStream5         = 27 // stream of Redis 8.8, which adds the entries that XNACK has released
	rdbArray           = 28
	rdbHashListpackOwn = 29 // hash with its own copy of a template, which only DUMP writes
	rdbHashListpackRef = 30 // hash of Redis 8.10 with a template: see hash_rdb_templates.go
	rdbHashArrayOwn    = 31
	rdbHashArrayRef    = 32
	rdbBitmap          = 33
	rdbSetListpackEx   = 34 // set of Redis 8.12 whose members expire
	rdbSetMetadata     = 35
	rdbRateLimiter     = 36

	rdbValkeyHash = 22 // Valkey's hash with field deadlines; only the types below 22 are the same as in Redis
)

// rdbLoaders maps each RDB type that Holdfast supports to the function that reads a value of that type.
var rdbLoaders = map[byte]func(r *rdbReader) (value, error){
	rdbString:          loadString,
	rdbList:            loadList,
	rdbListZiplist:     loadListZiplist,
	rdbListQuicklist:   loadQuicklist,
	rdbListQuicklist2:  loadQuicklist2,
	rdbHash:            loadHash,
	rdbHashZipmap:      loadHashOf(rdbenc.UnpackZipmap),
	rdbHashZiplist:     loadHashOf(rdbenc.UnpackZiplist),
	rdbHashListpack:    loadHashOf(rdbenc.UnpackListpack),
	rdbHashMetadataPre: loadHashMetadataPre,
	rdbHashListpackPre: loadHashListpackPre,
	rdbHashMetadata:    loadHashMetadata,
	rdbHashListpackEx:  loadHashListpackEx,
	rdbHashListpackRef: loadHashListpackRef,
	rdbHashArrayRef:    loadHashArrayRef,
	rdbSet:             loadSet,
	rdbSetIntset:       loadSetOf(rdbenc.UnpackIntset),
	rdbSetListpack:     loadSetOf(rdbenc.UnpackListpack),
	rdbZset:            loadZset,
	rdbZset2:           loadZset2,
	rdbZsetZiplist:     loadZsetOf(rdbenc.UnpackZiplist),
	rdbZsetListpack:    loadZsetOf(rdbenc.UnpackListpack),
	rdbStream:          loadStream(1),
	rdbStream2:         loadStream(2),
	rdbStream3:         loadStream(3),
	rdbStream4:         loadStream(4),
	rdbStream5:         loadStream(5),
}

// rdbForeign are the types that Holdfast does not support: their names, and functions that
// skip a value. skip is nil if Holdfast cannot find the value's end.
var rdbForeign = map[byte]struct {
	name string
	skip func(r *rdbReader) error
}{
	rdbModule:  {"module value", nil},
	rdbModule2: {"module value", (*rdbReader).SkipModule},
	rdbArray:   {"sparse array", (*rdbReader).SkipArray},

	rdbBitmap:        {"Roaring bitmap", nil},
	rdbSetListpackEx: {"set whose members expire", (*rdbReader).SkipExpiringListpack},
	rdbSetMetadata:   {"set whose members expire", (*rdbReader).SkipExpiringSet},
	rdbRateLimiter:   {"rate limiter", nil},
}

// knows reports whether an RDB type has the meaning that it has in Redis, so that rdbLoaders and rdbForeign apply. That
// is false for Valkey's types from 22 on.
func (r *rdbReader) knows(kind byte) bool { return !r.valkey || kind < rdbValkeyHash }

const newerAdvice = ", which a later release than Holdfast knows may have written"

// value reads a value of the RDB type kind. It returns an error for a type that is unknown or unsupported.
func (r *rdbReader) value(kind byte) (value, error) {
	if !r.knows(kind) {
		if kind == rdbValkeyHash {
			return loadValkeyHash(r)
		}
		return nil, fmt.Errorf("unknown type %d of Valkey%s", kind, newerAdvice)
	}
	if load := rdbLoaders[kind]; load != nil {
		return load(r)
	}
	if foreign, known := rdbForeign[kind]; known {
		return nil, fmt.Errorf("it is a %s (type %d), which Holdfast does not support", foreign.name, kind)
	}
	return nil, fmt.Errorf("unknown type %d%s", kind, newerAdvice)
}
