package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm/lua"
)

// functions are the function libraries of the cluster (Redis: FUNCTION). They are part of the state. A change
// makes a new value, so a snapshot only keeps the old one.
//
// The state has the source of a library and the names that it registers, but no value of Lua. Each FCALL runs
// the library anew before it calls the function. In Redis, a library runs once, and a variable such as
// "local calls = 0" keeps its value from call to call. Here a node that has just started from a snapshot would then
// answer otherwise than the others.
type functions struct {
	libraries []*library  // sorted by name
	all       []*function // of all libraries, sorted by lower-case name
	bytes     int         // see library.memory
}

type library struct {
	name, source string
	hash         string // of the source
	functions    []*function
}

type function struct {
	name, lower string // FCALL ignores case
	description string
	described   bool
	flags       lua.Flags
	library     *library
}

const (
	// maxFunctionBytes limits what all libraries take together. A library can be as long as a script.
	maxFunctionBytes = 4 << 20

	// maxLoadWork limits the instructions with which a library loads, because every FCALL needs them again.
	maxLoadWork = 1_000_000

	// What a library and a function take beside their texts.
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

// newFunctions returns the libraries with their functions. If two functions have the same name, the error names
// that of the later library.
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

// with returns the functions with further libraries. They take the places of those with the same names.
func (f *functions) with(more ...*library) (*functions, error) {
	replaced := map[string]bool{}
	for _, l := range more {
		replaced[l.name] = true
	}
	kept := slices.DeleteFunc(slices.Clone(f.libraries), func(l *library) bool { return replaced[l.name] })
	return newFunctions(append(kept, more...))
}

// without returns the functions without a library.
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

// isFunctionName reports whether a library or a function may have a name.
func isFunctionName(name string) bool {
	return name != "" && !strings.ContainsFunc(name, func(c rune) bool {
		return c != '_' && (c < '0' || c > '9') && (c < 'a' || c > 'z') && (c < 'A' || c > 'Z')
	})
}
