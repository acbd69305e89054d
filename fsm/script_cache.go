package fsm

import (
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm/wire"
)

// scripts is the script cache: sources by their hash. It is part of the state, so EVALSHA
// finds a script on every node. Scripts that came with EVAL are dropped when there are too
// many, because some programs write their data into the script. Those of SCRIPT LOAD stay.
type scripts struct {
	byHash   map[string]*script
	passing  []string     // hashes of the scripts that came with EVAL, the oldest first
	bytes    int          // of all scripts: see scriptBytes
	rollback *rollbackLog // of the machine
}

type script struct {
	hash   string
	source string
	loaded bool // by SCRIPT LOAD, so it stays
}

const (
	maxPassing     = 500      // as many as Redis 7.4 keeps
	maxScriptBytes = 64 << 20 // of all scripts
)

var errScriptsFull = limitError("ERR", fmt.Sprintf("more than %d bytes of scripts are loaded: SCRIPT FLUSH forgets them", maxScriptBytes))

// scriptBytes returns what a script takes in memory. Most of a short one is its place in the cache.
func scriptBytes(source string) int { return len(source) + scriptOverhead }

const scriptOverhead = 256

// fits reports whether there is room for one more script. Version 1 counts no overhead.
func (s *scripts) fits(source string, overhead bool) bool {
	bytes := s.bytes + scriptBytes(source)
	if !overhead {
		bytes -= scriptOverhead * (len(s.byHash) + 1)
	}
	return bytes <= maxScriptBytes
}

func newScripts(rollback *rollbackLog) *scripts {
	return &scripts{byHash: map[string]*script{}, rollback: rollback}
}

func scriptHash(source []byte) string {
	sum := sha1.Sum(source)
	return hex.EncodeToString(sum[:])
}

func (s *scripts) get(hash string) *script { return s.byHash[strings.ToLower(hash)] }

// add adds a script, or marks a known one as loaded.
func (s *scripts) add(hash, source string, loaded, overhead bool) error {
	if known := s.byHash[hash]; known != nil {
		if loaded && !known.loaded {
			s.keep(known)
		}
		return nil
	}
	for !s.fits(source, overhead) && len(s.passing) > 0 {
		s.forgetOldest()
	}
	if !s.fits(source, overhead) {
		return errScriptsFull
	}
	s.byHash[hash] = &script{hash: hash, source: source, loaded: loaded}
	s.bytes += scriptBytes(source)
	passing := s.passing
	if !loaded {
		s.passing = append(s.passing, hash)
	}
	s.rollback.add(func() {
		delete(s.byHash, hash)
		s.bytes -= scriptBytes(source)
		s.passing = passing
	})
	if len(s.passing) > maxPassing {
		s.forgetOldest()
	}
	return nil
}

// keep marks a script that came with EVAL as loaded.
func (s *scripts) keep(known *script) {
	passing := s.passing
	s.rollback.add(func() { known.loaded, s.passing = false, passing })
	known.loaded = true
	s.passing = slices.DeleteFunc(slices.Clone(passing), func(hash string) bool { return hash == known.hash })
}

func (s *scripts) forgetOldest() {
	passing, oldest := s.passing, s.byHash[s.passing[0]]
	s.rollback.add(func() {
		s.byHash[oldest.hash] = oldest
		s.bytes += scriptBytes(oldest.source)
		s.passing = passing
	})
	s.passing = passing[1:]
	s.bytes -= scriptBytes(oldest.source)
	delete(s.byHash, oldest.hash)
}

// encode writes the cache for an AUX field of the snapshot. Loaded scripts are sorted by hash.
// Then come the others, the oldest first:
//
//	count | { loaded u8 | source }
func (s *scripts) encode() []byte {
	var staying []string
	for hash, script := range s.byHash {
		if script.loaded {
			staying = append(staying, hash)
		}
	}
	slices.Sort(staying)
	var e wire.Encoder
	e.Uint(uint64(len(s.byHash)))
	for _, hash := range slices.Concat(staying, s.passing) {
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
		if err := s.add(scriptHash(source), string(source), loaded, false); err != nil {
			return nil, err
		}
	}
	return s, d.Err
}
