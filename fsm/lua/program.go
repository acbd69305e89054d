package lua

import (
	"fmt"
	"strings"
	"sync"

	"holdfast/fsm/wire"
)

// Program is a compiled script.
type Program struct {
	main  *function
	env   *Environment // whose globals are compiled into main, so that it runs in no other
	Flags Flags        // flags from the script's "#!" line; Undeclared if it has none
}

// Programs is a node-local cache of compiled scripts. It is safe for concurrent use, because read-only scripts run in
// parallel.
type Programs struct {
	Environment *Environment // in which Check compiles

	mu     sync.Mutex
	byHash map[string]*Program
	bytes  int // total length of the cached programs' sources
}

const (
	maxSource = 1 << 20 // longest source that can be compiled, in bytes

	// CacheBytes is the total length of the sources whose programs a cache holds before it is emptied. If the scripts
	// in use are longer together, a node may have to recompile a script on every call.
	CacheBytes = 1 << 20
)

// Forget empties the cache.
func (p *Programs) Forget() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.byHash, p.bytes = nil, 0
}

// known returns the cached program whose source has the given hash, or nil.
func (p *Programs) known(hash string) *Program {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.byHash[hash]
}

// Check returns the flags of a source, or its compile error. Neither depends on the globals, so a cached program of any
// Environment will do. hash is as for Compile.
func (p *Programs) Check(hash, source string) (Flags, error) {
	if known := p.known(hash); known != nil {
		return known.Flags, nil
	}
	compiled, err := p.Compile(p.Environment, hash, source)
	if err != nil {
		return 0, err
	}
	return compiled.Flags, nil
}

// Compile returns the program for source that runs in env, from the cache if possible. hash is the cache key, and must
// identify the source.
func (p *Programs) Compile(env *Environment, hash, source string) (*Program, error) {
	if known := p.known(hash); known != nil && known.env == env {
		return known, nil
	}
	compiled, err := env.compileScript(source)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byHash[hash] == nil {
		p.bytes += len(source)
	}
	if p.byHash == nil || p.bytes > CacheBytes {
		p.byHash, p.bytes = map[string]*Program{}, len(source)
	}
	p.byHash[hash] = compiled
	return compiled, nil
}

// compileError is an error in a script's source, worded as in Redis.
type compileError string

func (e compileError) Error() string { return string(e) }

// lengthError is the error for a source that is longer than maxSource.
type lengthError string

func (e lengthError) Error() string { return string(e) }

// OverLimit is a marker method. It tells package fsm that the error comes from a limit of Holdfast, and that Redis
// would have compiled the source.
func (lengthError) OverLimit() {}

func (e *Environment) compileScript(source string) (*Program, error) {
	if len(source) > maxSource {
		return nil, lengthError(fmt.Sprintf("Error compiling %s: the script is longer than %d bytes", e.compiling, maxSource))
	}
	p := &Program{env: e, Flags: Undeclared}
	if rest, ok := strings.CutPrefix(source, "#!"); ok {
		first, _, ended := strings.Cut(rest, "\n")
		if e.loading == nil { // only scripts have flags here; package fsm parses the "#!" line of a function library
			if err := p.declare(first, ended); err != nil {
				return nil, err
			}
		}
		source = source[2+len(first):] // keep the newline of the "#!" line, so that line numbers stay the same
	}
	main, err := e.compile(source, "@"+e.Chunk)
	if err != nil {
		return nil, compileError("Error compiling " + e.compiling + ": " + err.Error())
	}
	p.main = main
	return p, nil
}

// declare parses a script's shebang line, without its "#!", and sets p.Flags. ended says whether the line ends with a
// newline, which is required.
func (p *Program) declare(line string, ended bool) error {
	if !ended {
		return compileError("Invalid script shebang")
	}
	words, ok := wire.SplitWords([]byte(line), nil)
	switch {
	case !ok:
		return compileError("Invalid engine in script shebang")
	case len(words) == 0 || string(words[0]) != "lua":
		return compileError("Unexpected engine in script shebang: #!" + line)
	}
	p.Flags = 0
	for _, word := range words[1:] {
		flags, ok := strings.CutPrefix(string(word), "flags=")
		if !ok {
			return compileError("Unknown lua shebang option: " + string(word))
		}
		if flags == "" {
			continue
		}
		for _, name := range strings.Split(flags, ",") {
			flag, ok := FlagOf(name)
			if !ok {
				return compileError("Unexpected flag in script shebang: " + name)
			}
			p.Flags |= flag
		}
	}
	return nil
}
