package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm/internal/rdbenc"
	"holdfast/fsm/lua"
	"holdfast/fsm/wire"
)

// writeFunctions writes the libraries as Redis does in an RDB file and in FUNCTION DUMP: for each library, the opcode
// FUNCTION2 and the source.
func writeFunctions(w *rdbenc.Writer, f *functions) {
	for _, l := range f.libraries {
		w.Buf = rdbenc.AppendString(append(w.Buf, rdbenc.OpFunction2), l.source)
		w.FlushIfLarge()
	}
}

// functionDumpCommand implements FUNCTION DUMP. The payload holds the libraries, the RDB version and a checksum of
// both: see dumpFooter.
func functionDumpCommand(tx *Tx, _ [][]byte) (Reply, error) {
	var dump bytes.Buffer
	w := &rdbenc.Writer{To: &dump}
	writeFunctions(w, tx.m.functions.Load())
	w.FinishDump(rdbenc.Version)
	return Bulk(dump.Bytes()), nil
}

func functionRestoreCommand(tx *Tx, args [][]byte) (Reply, error) {
	flush, replace := false, false
	switch {
	case len(args) > 4:
		return nil, ErrSubcommandSyntax("FUNCTION", args[1])
	case len(args) == 3 || is(args[3], "APPEND"):
	case is(args[3], "REPLACE"):
		replace = true
	case is(args[3], "FLUSH"):
		flush = true
	default:
		return nil, NewError("ERR", "Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.")
	}
	restored, err := tx.readFunctions(args[2])
	if err != nil {
		return nil, err
	}
	current := tx.m.functions.Load()
	if flush {
		current = &functions{}
	}
	for _, l := range restored {
		if current.library(l.name) != nil && !replace {
			return nil, errLibraryExists(l.name)
		}
	}
	if err := tx.setFunctions(current.with(restored...)); err != nil {
		return nil, err
	}
	return OK, nil
}

// readFunctions decodes a FUNCTION DUMP payload, and runs each library in it with Tx.loadLibrary. It does not store the
// libraries.
func (tx *Tx) readFunctions(dump []byte) (libraries []*library, err error) {
	body, _, err := dumpBody(dump, tx.since(currentPayloads))
	if err != nil {
		return nil, err
	}
	in := newRDBReader(bytes.NewReader(body), maxFunctionBytes)
	names := map[string]bool{}
	for in.Offset() < int64(len(body)) {
		kind, err := in.Byte()
		switch {
		case err != nil:
			return nil, errData
		case kind == rdbenc.OpFunction:
			return nil, NewError("ERR", errOldFunctions.Error())
		case kind != rdbenc.OpFunction2:
			return nil, NewError("ERR", "given type is not a function")
		}
		source, err := in.String()
		if err != nil {
			return nil, NewError("ERR", "Failed loading library payload")
		}
		name, err := LibraryName(string(source))
		if err == nil && names[name] {
			err = errLibraryExists("'" + name + "'")
		}
		if err != nil {
			return nil, err
		}
		l, err := tx.loadLibrary(name, string(source))
		if err != nil {
			return nil, err
		}
		names[name] = true
		libraries = append(libraries, l)
	}
	_, err = newFunctions(slices.Clone(libraries)) // called only to detect duplicate function names and excessive size
	return libraries, err
}

var errOldFunctions = errors.New("it holds functions in a form that Redis 7.0 had before its release")

// encode serializes the functions that the libraries have registered, for an AUX field of the snapshot. A node that
// restores the snapshot then need not run the libraries, and gets the same state as the other nodes even if a later
// release would refuse one of the libraries:
//
//	count | { name | count | { name | described u8 | description | flags u8 } }
func (f *functions) encode() []byte {
	var e wire.Encoder
	e.Uint(uint64(len(f.libraries)))
	for _, l := range f.libraries {
		e.String(l.name)
		e.Uint(uint64(len(l.functions)))
		for _, f := range l.functions {
			e.String(f.name)
			e.Bool(f.described)
			e.String(f.description)
			e.Byte(byte(f.flags))
		}
	}
	return e.Buf
}

// decodeFunctions decodes the output of functions.encode, and returns the libraries by name. Their sources are not set.
func decodeFunctions(data []byte) (map[string]*library, error) {
	libraries := map[string]*library{}
	d := wire.Decoder{Buf: data}
	for range d.Count() {
		l := &library{name: d.String()}
		for range d.Count() {
			f := &function{name: d.String(), described: d.Bool(), description: d.String(), flags: lua.Flags(d.Byte()), library: l}
			f.lower = strings.ToLower(f.name)
			l.functions = append(l.functions, f)
		}
		libraries[l.name] = l
	}
	if d.Left() > 0 {
		d.Fail()
	}
	return libraries, d.Err
}

// functionReader collects the function libraries of an RDB file while the file is loaded.
type functionReader struct {
	registered map[string]*library // libraries from the snapshot's AUX field, by name: see decodeFunctions
	libraries  []*library
	names      map[string]bool // lower-case names of the functions so far, to detect duplicates
	bytes      int
	work       int // Lua instructions used so far to run the libraries that are not in registered
}

// add adds the library with the given source. If the file does not list the library's functions in an AUX field, as
// with a file that Redis wrote, add runs the library to learn them.
func (r *functionReader) add(source []byte) error {
	name, err := LibraryName(string(source))
	l := r.registered[name]
	if l != nil {
		l.source, l.hash = string(source), scriptHash(source)
	} else if err == nil {
		l, err = r.load(name, string(source))
	}
	if err != nil {
		return fmt.Errorf("function library %q: %s", name, strings.TrimPrefix(err.Error(), "ERR "))
	}
	if slices.Contains(r.libraries, l) {
		return fmt.Errorf("function library %s is there twice", name)
	}
	r.libraries = append(r.libraries, l)
	for _, f := range l.functions {
		if r.names[f.lower] {
			return fmt.Errorf("function %s is there twice", f.name)
		}
		if r.names == nil {
			r.names = map[string]bool{}
		}
		r.names[f.lower] = true
	}
	r.bytes += l.memory()
	if r.bytes > maxFunctionBytes {
		return fmt.Errorf("function libraries that take more than %d bytes", maxFunctionBytes)
	}
	return nil
}

func (r *functionReader) load(name, source string) (l *library, err error) {
	defer func() {
		if p := recover(); p != nil {
			limit, ok := p.(lua.LimitError)
			if !ok {
				panic(p)
			}
			err = errors.New(limit.Error())
		}
	}()
	run := &scriptRun{name: name, vm: functionEnvironment.NewVM(nil)}
	run.vm.Host = run
	run.vm.UsePortableMath()
	run.vm.Charge(r.work) // all libraries of a file share the instruction limit of one script
	l, err = run.loadLibrary(functionEnvironment, &lua.Programs{}, name, source)
	r.work = run.vm.Work()
	return l, err
}
