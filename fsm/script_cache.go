package fsm

import (
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"holdfast/fsm/wire"
)

// scripts is the script cache: it maps SHA-1 hashes to sources. It is part of the replicated state, so EVALSHA finds a
// script on every node. Scripts that arrived with EVAL are evicted when there are too many, because some applications
// embed their data in the source. Scripts from SCRIPT LOAD are never evicted.
type scripts struct {
	byHash    map[string]*script
	evictable []string     // hashes of the scripts that arrived only with EVAL, oldest first
	bytes     int          // estimated memory of all cached scripts: see scriptBytes
	rollback  *rollbackLog // the machine's rollback log, which records how to undo changes of the cache
}

type script struct {
	hash   string
	source string
	loaded bool // the script was added with SCRIPT LOAD, so it is never evicted

	// ranAt is the time of the last entry that has run the script since this node cached it. It is not part of the state.
	ranAt atomic.Int64
}

const (
	maxEvictableScripts = 500 // most scripts from EVAL that are cached, as in Redis 7.4

	// The estimated memory of all cached scripts does not count against maxmemory, but is limited to the fraction
	// 1/scriptShare of it, within these bounds.
	scriptShare    = 16
	minScriptBytes = 8 << 20
	maxScriptBytes = 64 << 20
)

var errScriptsFull = scriptsFullError(maxScriptBytes)

func scriptsFullError(limit int) *Error {
	return limitError("ERR", fmt.Sprintf("more than %d bytes of scripts are loaded: SCRIPT FLUSH forgets them", limit))
}

// scriptRoom is the limit of the script cache.
type scriptRoom struct {
	bytes    int
	overhead bool // scriptOverhead counts for each script
}

func (tx *Tx) scriptRoom() scriptRoom {
	room := scriptRoom{bytes: maxScriptBytes, overhead: tx.since(scriptOverheads)}
	if limit := tx.m.memory.limit; limit > 0 && tx.since(scriptShares) {
		room.bytes = min(max(limit/scriptShare, minScriptBytes), maxScriptBytes)
	}
	return room
}

// scriptBytes estimates the memory of a cached script. For a short script, most of it is the cache's fixed overhead.
func scriptBytes(source string) int { return len(source) + scriptOverhead }

const scriptOverhead = 256

// fits reports whether the cache has room for one more script with the given source.
func (s *scripts) fits(source string, room scriptRoom) bool {
	bytes := s.bytes + scriptBytes(source)
	if !room.overhead {
		bytes -= scriptOverhead * (len(s.byHash) + 1)
	}
	return bytes <= room.bytes
}

func newScripts(rollback *rollbackLog) *scripts {
	return &scripts{byHash: map[string]*script{}, rollback: rollback}
}

func scriptHash(source []byte) string {
	sum := sha1.Sum(source)
	return hex.EncodeToString(sum[:])
}

func (s *scripts) get(hash string) *script { return s.byHash[strings.ToLower(hash)] }

// ScriptRanAt returns the time of the last entry that has run a script, or 0 if none has since this node loaded a
// snapshot, or the script is not cached.
func (m *Machine) ScriptRanAt(source string) Millis {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if known := m.scripts.get(scriptHash([]byte(source))); known != nil {
		return Millis(known.ranAt.Load())
	}
	return 0
}

// noteRun records for ScriptRanAt that the current command runs a script, which is nil if it is not cached.
func (tx *Tx) noteRun(s *script) {
	if s != nil && !tx.readOnly {
		s.ranAt.Store(int64(tx.now))
	}
}

// add caches a script, and evicts the oldest scripts from EVAL to make room. loaded means that it comes from SCRIPT
// LOAD, which also protects an already cached script from eviction.
func (s *scripts) add(hash, source string, loaded bool, room scriptRoom) error {
	if known := s.byHash[hash]; known != nil {
		if loaded && !known.loaded {
			s.markLoaded(known)
		}
		return nil
	}
	for !s.fits(source, room) && len(s.evictable) > 0 {
		s.evictOldest()
	}
	if !s.fits(source, room) {
		return scriptsFullError(room.bytes)
	}
	s.byHash[hash] = &script{hash: hash, source: source, loaded: loaded}
	s.bytes += scriptBytes(source)
	evictable := s.evictable
	if !loaded {
		s.evictable = append(s.evictable, hash)
	}
	s.rollback.add(func() {
		delete(s.byHash, hash)
		s.bytes -= scriptBytes(source)
		s.evictable = evictable
	})
	if len(s.evictable) > maxEvictableScripts {
		s.evictOldest()
	}
	return nil
}

// markLoaded protects a script that arrived with EVAL from eviction, as if it had come from SCRIPT LOAD.
func (s *scripts) markLoaded(known *script) {
	evictable := s.evictable
	s.rollback.add(func() { known.loaded, s.evictable = false, evictable })
	known.loaded = true
	s.evictable = slices.DeleteFunc(slices.Clone(evictable), func(hash string) bool { return hash == known.hash })
}

func (s *scripts) evictOldest() {
	evictable, oldest := s.evictable, s.byHash[s.evictable[0]]
	s.rollback.add(func() {
		s.byHash[oldest.hash] = oldest
		s.bytes += scriptBytes(oldest.source)
		s.evictable = evictable
	})
	s.evictable = evictable[1:]
	s.bytes -= scriptBytes(oldest.source)
	delete(s.byHash, oldest.hash)
}

// encode serializes the script cache for an AUX field of the snapshot. The scripts from SCRIPT LOAD come first, sorted
// by hash, and then those from EVAL, oldest first:
//
//	count | { loaded u8 | source }
func (s *scripts) encode() []byte {
	var pinned []string
	for hash, script := range s.byHash {
		if script.loaded {
			pinned = append(pinned, hash)
		}
	}
	slices.Sort(pinned)
	var e wire.Encoder
	e.Uint(uint64(len(s.byHash)))
	for _, hash := range slices.Concat(pinned, s.evictable) {
		e.Bool(s.byHash[hash].loaded)
		e.String(s.byHash[hash].source)
	}
	return e.Buf
}

func decodeScripts(data []byte) (*scripts, error) {
	s := newScripts(nil)
	d := wire.Decoder{Buf: data}
	for range d.Count() {
		loaded, source := d.Bool(), d.Bytes()
		if err := s.add(scriptHash(source), string(source), loaded, scriptRoom{bytes: maxScriptBytes}); err != nil {
			return nil, err
		}
	}
	return s, d.Err
}
