package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm/lua"
)

// functions is the set of function libraries (FUNCTION LOAD), which is part of the replicated state. It is immutable:
// every change builds a new value, so a snapshot only has to keep a pointer to the old one.
//
// The state holds each library's source and the names that it registers, but no Lua values, so every FCALL runs the
// library's top-level code again before it calls the function. Redis instead runs that code once, and a variable such
// as "local calls = 0" keeps its value between calls. Holdfast cannot allow that, because the variable would be reset
// on a node that restores a snapshot, and the nodes would diverge. It refuses a call that depends on it: see stateCheck.
type functions struct {
	libraries []*library  // all libraries, sorted by name
	all       []*function // the functions of all libraries, sorted by lower-case name
	bytes     int         // estimated memory of all libraries: the sum of library.memory
}

type library struct {
	name, source string
	hash         string // SHA-1 of the source in hex, the key in the cache of compiled libraries
	functions    []*function
}

type function struct {
	name, lower string // the name as registered, and in lower case because FCALL ignores case
	description string
	described   bool
	flags       lua.Flags
	library     *library
}

const (
	// maxFunctionBytes limits the estimated memory of all libraries together. A single library has the same length
	// limit as a script.
	maxFunctionBytes = 4 << 20

	// maxLoadWork limits the instructions that a library's top-level code may take, because every FCALL runs that code
	// again.
	maxLoadWork = 1_000_000

	// Estimated memory of a library and of a function in bytes, without their names, source and description.
	libraryBytes  = 320
	functionBytes = 240
)

var errFunctionsFull = limitError("ERR", fmt.Sprintf("the function libraries would take more than %d bytes", maxFunctionBytes))

func (l *library) memory() int {
	bytes := libraryBytes + len(l.name) + len(l.source)
	for _, f := range l.functions {
		bytes += functionBytes + 2*len(f.name) + len(f.description)
	}
	return bytes
}

// newFunctions builds the set of the given libraries, and indexes their functions by name. It fails if the libraries
// exceed maxFunctionBytes, or if two function names are equal ignoring case. In the second case, the error spells the
// name as the library that comes later in the slice does.
func newFunctions(libraries []*library) (*functions, error) {
	f := &functions{libraries: libraries}
	for _, l := range libraries {
		f.all = append(f.all, l.functions...)
		f.bytes += l.memory()
	}
	slices.SortStableFunc(f.all, func(a, b *function) int { return strings.Compare(a.lower, b.lower) })
	for i := 1; i < len(f.all); i++ {
		if f.all[i].lower == f.all[i-1].lower {
			return nil, NewError("ERR", fmt.Sprintf("Function %s already exists", f.all[i].name))
		}
	}
	if f.bytes > maxFunctionBytes {
		return nil, errFunctionsFull
	}
	slices.SortFunc(f.libraries, func(a, b *library) int { return strings.Compare(a.name, b.name) })
	return f, nil
}

// with returns a copy of the set with more libraries added. Each replaces an existing library of the same name.
func (f *functions) with(more ...*library) (*functions, error) {
	replaced := map[string]bool{}
	for _, l := range more {
		replaced[l.name] = true
	}
	kept := slices.DeleteFunc(slices.Clone(f.libraries), func(l *library) bool { return replaced[l.name] })
	return newFunctions(append(kept, more...))
}

// without returns a copy of the set without the deleted library and its functions.
func (f *functions) without(deleted *library) *functions {
	return &functions{
		libraries: slices.DeleteFunc(slices.Clone(f.libraries), func(l *library) bool { return l == deleted }),
		all:       slices.DeleteFunc(slices.Clone(f.all), func(f *function) bool { return f.library == deleted }),
		bytes:     f.bytes - deleted.memory(),
	}
}

func (f *functions) library(name string) *library {
	i, found := slices.BinarySearchFunc(f.libraries, name, func(l *library, name string) int { return cmp.Compare(l.name, name) })
	if !found {
		return nil
	}
	return f.libraries[i]
}

func (f *functions) find(name []byte) *function {
	lower := strings.ToLower(string(name))
	i, found := slices.BinarySearchFunc(f.all, lower, func(f *function, lower string) int { return cmp.Compare(f.lower, lower) })
	if !found {
		return nil
	}
	return f.all[i]
}

// isFunctionName reports whether name is valid for a library or a function: one or more ASCII letters, digits or
// underscores.
func isFunctionName(name string) bool {
	return name != "" && !strings.ContainsFunc(name, func(c rune) bool {
		return c != '_' && (c < '0' || c > '9') && (c < 'a' || c > 'z') && (c < 'A' || c > 'Z')
	})
}
