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
	rdbZset            = 3 // scores as text
	rdbHash            = 4
	rdbZset2           = 5 // scores as doubles
	rdbModule          = 6 // of Redis 4.0 before its release
	rdbModule2         = 7
	rdbHashZipmap      = 9
	rdbListZiplist     = 10
	rdbSetIntset       = 11
	rdbZsetZiplist     = 12
	rdbHashZiplist     = 13
	rdbListQuicklist   = 14 // of ziplists
	rdbStream          = 15
	rdbHashListpack    = 16
	rdbZsetListpack    = 17
	rdbListQuicklist2  = 18 // of listpacks
	rdbStream2         = 19 // with more about the stream and its groups
	rdbSetListpack     = 20
	rdbStream3         = 21 // with more about its consumers
	rdbHashMetadataPre = 22 // with deadlines of fields, of Redis 7.4 before its release
	rdbHashListpackPre = 23 // the same
	rdbHashMetadata    = 24 // with deadlines of fields
	rdbHashListpackEx  = 25 // the same
	rdbStream4         = 26 // of Redis 8.6, with what XADD IDMP remembers
	rdbStream5         = 27 // of Redis 8.8, with the entries that XNACK has released
	rdbArray           = 28

	rdbValkeyHash = 22 // with deadlines of fields; Valkey shares only the types before it with Redis
)

// rdbLoaders read the values of each type that Holdfast supports.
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
// skip a value. skip is nil if only the module that wrote the value can find its end.
var rdbForeign = map[byte]struct {
	name string
	skip func(r *rdbReader) error
}{
	rdbModule:  {"module value", nil},
	rdbModule2: {"module value", (*rdbReader).SkipModule},
	rdbArray:   {"sparse array", (*rdbReader).SkipArray},
}

// knows reports whether the tables above apply to a type.
func (r *rdbReader) knows(kind byte) bool { return !r.valkey || kind < rdbValkeyHash }

// value reads a value of a supported type.
func (r *rdbReader) value(kind byte) (value, error) {
	if !r.knows(kind) {
		if kind == rdbValkeyHash {
			return loadValkeyHash(r)
		}
		return nil, fmt.Errorf("unknown type %d of Valkey", kind)
	}
	if load := rdbLoaders[kind]; load != nil {
		return load(r)
	}
	if foreign, known := rdbForeign[kind]; known {
		return nil, fmt.Errorf("it is a %s (type %d), which Holdfast does not support", foreign.name, kind)
	}
	return nil, fmt.Errorf("unknown type %d", kind)
}
