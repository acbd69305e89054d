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
	Flags Flags // of a script, from its line "#!"
}

// Programs is a cache of compiled scripts. It is safe for concurrent use, because scripts
// that only read run in parallel.
type Programs struct {
	Environment *Environment

	mu     sync.Mutex
	byHash map[string]*Program
	bytes  int // of their sources
}

const (
	maxSource = 1 << 20 // length of a script in bytes

	// CacheBytes is the length of the scripts that a cache can hold together. If there are more, a node may have to
	// compile a script each time.
	CacheBytes = 1 << 20
)

// Forget empties the cache.
func (p *Programs) Forget() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.byHash, p.bytes = nil, 0
}

// known returns a script by its hash, or nil if it is not in the cache.
func (p *Programs) known(hash string) *Program {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.byHash[hash]
}

// Compile returns a script by its hash, and compiles it if it is not in the cache.
func (p *Programs) Compile(hash, source string) (*Program, error) {
	if known := p.known(hash); known != nil {
		return known, nil
	}
	compiled, err := p.Environment.compileScript(source)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.bytes += len(source)
	if p.byHash == nil || p.bytes > CacheBytes {
		p.byHash, p.bytes = map[string]*Program{}, len(source)
	}
	p.byHash[hash] = compiled
	return compiled, nil
}

// compileError has the words of Redis.
type compileError string

func (e compileError) Error() string { return string(e) }

// lengthError refuses a source that is longer than maxSource.
type lengthError string

func (e lengthError) Error() string { return string(e) }

// OverLimit tells the host that Redis would have compiled the source.
func (lengthError) OverLimit() {}

func (e *Environment) compileScript(source string) (*Program, error) {
	if len(source) > maxSource {
		return nil, lengthError(fmt.Sprintf("Error compiling %s: the script is longer than %d bytes", e.compiling, maxSource))
	}
	p := &Program{Flags: Undeclared}
	if rest, ok := strings.CutPrefix(source, "#!"); ok {
		first, _, ended := strings.Cut(rest, "\n")
		if e.loading == nil { // the first line of a library says nothing about how it runs
			if err := p.declare(first, ended); err != nil {
				return nil, err
			}
		}
		source = source[2+len(first):] // an empty first line stays: line numbers do not change
	}
	main, err := e.compile(source, "@"+e.Chunk)
	if err != nil {
		return nil, compileError("Error compiling " + e.compiling + ": " + err.Error())
	}
	p.main = main
	return p, nil
}

// declare reads the first line of a script behind "#!".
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
