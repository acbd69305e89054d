package transfer

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"regexp"
	"slices"

	"holdfast/cmd/node/internal/migrate"
	"holdfast/fsm"
	"holdfast/internal/keytext"
)

// Foreign is the Skip.Reason for values of types that Holdfast does not support, such as module types and arrays.
const Foreign = "of an unsupported type"

// redisKeys is the Source for the RDB and append-only files of Redis and Valkey, and for Holdfast's backups.
type redisKeys struct {
	name      string
	keys      iter.Seq2[fsm.DumpedKey, error] // all keys, from the start
	next      func() (fsm.DumpedKey, error, bool)
	stop      func()
	file      *input // the RDB file from which keys are streamed; nil if the keys are in memory
	read      int64  // number of keys read so far
	total     int64  // total number of keys, if they are in memory
	remarks   []string
	plan      plan
	recounted []string // keys of the streams whose length in the file differed from their actual number of entries

	// superseded is set only for an import from a backup. It selects the keys to skip because they have changed since.
	superseded func(db int, key []byte) bool
}

// OpenRDB returns a Source for an RDB file, an AOF, or an appendonlydir or its manifest; "-" is standard input. It
// reads the whole input once before it returns, so that nothing is imported from a damaged file. A file with values of
// unsupported types is refused too, unless skipForeign is set.
func OpenRDB(path string, skipForeign bool) (Source, error) {
	files, listed, err := redisFiles(path)
	if err != nil {
		return nil, err
	}
	if listed {
		return openAppendOnlyDir(path, files, skipForeign)
	}
	in, err := openInput(path, true)
	if err != nil {
		return nil, err
	}
	source, err := openRedisFile(in, skipForeign)
	if err != nil {
		in.Close()
		return nil, fmt.Errorf("%s: %w", in.name, err)
	}
	return source, nil
}

func openAppendOnlyDir(name string, files []string, skipForeign bool) (Source, error) {
	a := newAOF(skipForeign)
	for i, file := range files {
		in, err := openInput(file, false)
		if err != nil {
			return nil, fmt.Errorf("a file of the manifest: %w", err)
		}
		err = a.load(in, i == len(files)-1)
		in.Close()
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
	}
	return replayed(name, a)
}

// openRedisFile returns a Source for a single RDB file or AOF. On success it takes ownership of in; on failure the
// caller must close it. An RDB file is streamed, whereas an AOF has to fit in memory.
func openRedisFile(in *input, skipForeign bool) (Source, error) {
	p := plan{skipsLong: skipForeign}
	commands, err := checkRDB(in, skipForeign, &p)
	if err == nil {
		err = in.rewind()
	}
	if err != nil {
		return nil, err
	}
	if !commands {
		r := &redisKeys{name: in.name, file: in, plan: p}
		r.begin(func(yield func(fsm.DumpedKey, error) bool) { fsm.ReadDump(in.Reader)(yield) })
		return r, nil
	}
	a := newAOF(skipForeign)
	if err := a.load(in, true); err != nil {
		return nil, err
	}
	in.Close()
	return replayed(in.name, a)
}

func isRDB(in *input) bool { return in.startsWith("REDIS") || in.startsWith("VALKEY") }

// aofStart matches the beginning of an AOF command or annotation, even if it is truncated.
var aofStart = regexp.MustCompile(`^(\*(\d|$)|#(T|$))`)

// harmlessTail matches what may follow an RDB file without being an error: the EOF marker that redis-cli --rdb leaves
// on standard output, and white space.
var harmlessTail = regexp.MustCompile(`^([0-9a-f]{40})?\s*$`)

// checkRDB validates the RDB file at the start of in, if there is one, and adds its keys to the plan p. It reports
// whether AOF commands follow.
func checkRDB(in *input, skipForeign bool, p *plan) (commands bool, err error) {
	var unsupported foreignKeys
	if isRDB(in) {
		for key, err := range fsm.ReadDump(in.Reader) {
			if err != nil {
				return false, err
			}
			if key.Foreign() && !skipForeign {
				unsupported.add(key)
			}
			if item, err := itemOf(key); err == nil {
				p.add(item)
			}
		}
	}
	tail, err := in.Peek(100)
	switch at := in.offset(); {
	case err != nil && err != io.EOF:
		return false, err
	case aofStart.Match(tail):
		return true, unsupported.err()
	case at == 0 && len(tail) == 0:
		return false, errors.New("the file is empty")
	case at == 0 && (in.startsWith("age-encryption.org/") || in.startsWith("-----BEGIN AGE")):
		return false, errors.New("the file is encrypted with age: " +
			"use holdfast import backup with --backup-key-file, or pipe it through age -d")
	case at == 0:
		return false, fmt.Errorf("not an RDB file, nor an AOF: it begins with %s", excerpt(in.Reader))
	case isRDB(in):
		return false, fmt.Errorf("a second RDB file begins at byte %d: import them one by one", at)
	case err == nil || !harmlessTail.Match(tail):
		return false, fmt.Errorf("the RDB file ends at byte %d, and no command follows but %s; to ignore the rest, import head -c %d of it",
			at, excerpt(in.Reader), at)
	}
	return false, unsupported.err()
}

// foreignKeys counts the keys of unsupported types, and keeps the first for an error message.
type foreignKeys struct {
	first fsm.DumpedKey
	count int
}

func (f *foreignKeys) add(key fsm.DumpedKey) {
	f.count++
	if f.count == 1 {
		f.first = key
	}
}

func (f *foreignKeys) err() error {
	if f.count == 0 {
		return nil
	}
	return fmt.Errorf("key %s in database %d is a %s, which Holdfast does not support (such keys: %d; --skip-unknown leaves them out)",
		keytext.Of(string(f.first.Key)), f.first.DB, f.first.Type, f.count)
}

// replayed returns a Source with the keys that result from replaying an AOF. It fails if any command could not be
// replayed.
func replayed(name string, a *aof) (Source, error) {
	if err := a.complete(); err != nil {
		return nil, err
	}
	r := &redisKeys{name: name, total: int64(len(a.foreign) + a.keys.Len()), remarks: a.remarks, recounted: a.keys.Recounted}
	r.plan.skipsLong = a.skipForeign
	for key := range a.keys.All() {
		if item, err := itemOf(key); err == nil {
			r.plan.add(item)
		}
	}
	r.begin(func(yield func(fsm.DumpedKey, error) bool) {
		for _, key := range slices.Sorted(maps.Keys(a.foreign)) {
			if !yield(fsm.DumpedKey{Key: []byte(key), Type: a.foreign[key]}, nil) {
				return
			}
		}
		a.keys.All()(func(key fsm.DumpedKey) bool { return yield(key, nil) })
	})
	return r, nil
}

// Superseded is the Skip.Reason for a key that an undo leaves out because the archive shows that it was written, deleted
// or revoked other than by the mistake.
const Superseded = "written, deleted or revoked since"

// openState returns a Source with the keys of a state that was restored into memory, except the keys for which
// superseded reports true. notes are added to the import's Summary.
func openState(keys iter.Seq[fsm.DumpedKey], superseded func(db int, key []byte) bool, notes []string) *redisKeys {
	r := &redisKeys{remarks: notes, superseded: superseded}
	empty := true
	for key := range keys {
		if item, err := itemOf(key); err == nil {
			r.plan.add(item)
		}
		r.total++
		empty = empty && key.Library != nil
	}
	if empty {
		r.remarks = append(r.remarks, "the cluster had no keys at that time: see holdfast backups list")
	}
	r.begin(func(yield func(fsm.DumpedKey, error) bool) {
		keys(func(key fsm.DumpedKey) bool { return yield(key, nil) })
	})
	return r
}

func (r *redisKeys) begin(keys iter.Seq2[fsm.DumpedKey, error]) {
	r.keys, r.read = keys, 0
	r.next, r.stop = iter.Pull2(keys)
}

// rewind makes Next return all items again.
func (r *redisKeys) rewind() error {
	r.stop()
	if r.file != nil {
		if err := r.file.rewind(); err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
	}
	r.begin(r.keys)
	return nil
}

func (r *redisKeys) Progress() (done, total int64) {
	if r.file != nil {
		return r.file.Progress()
	}
	return r.read, r.total
}

func (r *redisKeys) notes() []string {
	if r.recounted != nil {
		var names []string
		for _, key := range r.recounted {
			names = append(names, keytext.Of(key))
		}
		const recounted = "the file states a wrong length for these streams, which were imported with all their entries: "
		return append(r.remarks, recounted+some(names))
	}
	if r.read == 0 && r.superseded == nil {
		return append(r.remarks, fmt.Sprintf("no key found in %s: check CONFIG GET dir, and that the server has saved", r.name))
	}
	return r.remarks
}

func (r *redisKeys) Close() error {
	r.stop()
	if r.file != nil {
		return r.file.Close()
	}
	return nil
}

func (r *redisKeys) Next() (Item, error) {
	key, err, ok := r.next()
	if !ok {
		return Item{}, io.EOF
	}
	r.read++
	switch {
	case err != nil:
		return Item{}, fmt.Errorf("%s: %w", r.name, err)
	case key.Library == nil && migrate.IsOwnKey(int(key.DB), string(key.Key)):
		return r.Next()
	case key.Library == nil && r.superseded != nil && r.superseded(int(key.DB), key.Key):
		return Item{}, &Skip{Reason: Superseded}
	case key.Recounted && !slices.Contains(r.recounted, string(key.Key)):
		r.recounted = append(r.recounted, string(key.Key))
	}
	return itemOf(key)
}

func itemOf(key fsm.DumpedKey) (Item, error) {
	switch {
	case key.Library != nil:
		return Item{Key: key.Key, Value: key.Library, Library: true}, nil
	case key.Foreign():
		return Item{}, skipKey(string(key.Key), Foreign, errors.New(key.Type))
	case key.Empty:
		return Item{}, skipKey(string(key.Key), Unreadable, errors.New("a collection without elements"))
	}
	item := Item{DB: int(min(key.DB, 1<<30)), Key: key.Key, Deadline: int64(key.Deadline), Record: key.Record}
	if text, ok := key.Text(); ok {
		item.Value = text
	} else {
		item.Value, item.Dump = key.Dump(), true
	}
	return item, nil
}
