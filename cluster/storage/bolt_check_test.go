package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/hashicorp/raft-wal/metadb"

	"holdfast/test/kit/need"
)

var damages = need.Count(25, 150) // how often each file is damaged

// logAndVote says what a node's files should have: log entries of one kilobyte each, and a vote.
type logAndVote struct{ last, term uint64 }

// add writes 40 more entries and 5 more votes.
func (h *logAndVote) add(s *Storage) error {
	for range 40 {
		h.last++
		if err := s.Log.StoreLog(&raft.Log{Index: h.last, Term: 1, Data: make([]byte, 1000)}); err != nil {
			return fmt.Errorf("entry %d: %w", h.last, err)
		}
	}
	for range 5 {
		h.term++
		if err := errors.Join(s.Stable.SetUint64(termKey, h.term), s.Stable.SetUint64(voteTermKey, h.term), s.Stable.Set(voteKey, []byte("n2"))); err != nil {
			return fmt.Errorf("term %d: %w", h.term, err)
		}
	}
	return nil
}

// check compares the files with what they should have.
func (h *logAndVote) check(s *Storage) error {
	if got, err := s.Log.LastIndex(); err != nil || got != h.last {
		return fmt.Errorf("the log ends at %d, %v, want %d", got, err, h.last)
	}
	var entry raft.Log
	for i := range h.last {
		if err := s.Log.GetLog(i+1, &entry); err != nil || entry.Index != i+1 || len(entry.Data) != 1000 {
			return fmt.Errorf("entry %d is %d of %d bytes, %v", i+1, entry.Index, len(entry.Data), err)
		}
	}
	if got, err := s.Stable.GetUint64(voteTermKey); err != nil || got != h.term {
		return fmt.Errorf("the vote's term is %d, %v, want %d", got, err, h.term)
	}
	if got, err := s.Stable.Get(voteKey); err != nil || string(got) != "n2" {
		return fmt.Errorf("the vote is for %q, %v", got, err)
	}
	return nil
}

// A Bolt file with a flipped bit, or without its end, has one of two outcomes. Either it is refused
// with its name, or it still has everything and accepts more. It never ends the process, neither at
// the start nor later.
func TestDamagedBoltFiles(t *testing.T) {
	t.Parallel()
	config := testConfig(t)
	config.SegmentBytes = 16 << 10
	var written logAndVote
	s, err := openStorage(config, true)
	if err == nil {
		err = errors.Join(s.MarkBegun(), written.add(s), s.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	original := config.Dir
	dice := rand.New(rand.NewPCG(1, 2))
	for _, name := range []string{"stable.db", "wal/segments.db"} {
		data, err := os.ReadFile(filepath.Join(original, "raft", name))
		if err != nil {
			t.Fatal(err)
		}
		refused := 0
		for range damages {
			changed, what := damage(data, dice)
			config.Dir = t.TempDir() // Bolt does not close a file after a panic
			err := errors.Join(os.CopyFS(config.Dir, os.DirFS(original)), os.WriteFile(filepath.Join(config.Dir, "raft", name), changed, 0o600))
			if err != nil {
				t.Fatal(err)
			}
			opened, err := useDamaged(config, written)
			if !opened {
				refused++
			}
			if err != nil {
				t.Errorf("%s, %s: %v", name, what, err)
			}
			os.RemoveAll(config.Dir)
		}
		t.Logf("%s: %d of %d refused", name, refused, damages)
		if refused == 0 {
			t.Errorf("%s: nothing was refused", name)
		}
	}
}

// damage flips a bit of a file, or cuts it off.
func damage(data []byte, dice *rand.Rand) (changed []byte, what string) {
	at := dice.IntN(len(data))
	for data[at] == 0 && dice.IntN(20) > 0 {
		at = dice.IntN(len(data))
	}
	changed = append([]byte(nil), data...)
	if dice.IntN(5) == 0 {
		return changed[:at], fmt.Sprintf("cut off at %d of %d", at, len(data))
	}
	bit := dice.IntN(8)
	changed[at] ^= 1 << bit
	return changed, fmt.Sprintf("bit %d of byte %d of %d", bit, at, len(data))
}

// useDamaged opens a directory with a damaged file. Either the file is refused by its name; or it
// must have what was written, accept more, and have all of that when it is opened again.
func useDamaged(config Config, want logAndVote) (opened bool, err error) {
	defer func() {
		if problem := recover(); problem != nil {
			err = fmt.Errorf("panic: %v", problem)
		}
	}()
	s, err := openStorage(config, false)
	if err != nil {
		if !strings.Contains(err.Error(), filepath.Join(config.Dir, "raft")) {
			return false, fmt.Errorf("refused: %w", err)
		}
		return false, nil
	}
	if err := errors.Join(want.check(s), want.add(s), want.check(s), s.Close()); err != nil {
		return true, err
	}
	if s, err = openStorage(config, false); err != nil {
		return true, fmt.Errorf("opened again: %w", err)
	}
	return true, errors.Join(want.check(s), s.Close())
}

// checkBolt accepts every file that Bolt has written. Values of all sizes are added, grow and
// shrink, so Bolt has to split, join and free pages.
func TestBoltCheckKnowsBolt(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "stable.db")
	store, err := raftboltdb.NewBoltStore(path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { store.Close() }()
	keys := slices.Sorted(maps.Keys(boltKeys["conf"]))
	dice := rand.New(rand.NewPCG(3, 4))
	for step := range need.Count(200, 1000) {
		size := dice.IntN(300)
		if dice.IntN(5) == 0 {
			size = dice.IntN(20_000) // more than a page
		}
		err := store.Set([]byte(keys[dice.IntN(len(keys))]), make([]byte, size))
		if err == nil {
			err = checkBolt(path)
		}
		if err == nil && dice.IntN(20) == 0 {
			if err = store.Close(); err == nil {
				store, err = raftboltdb.NewBoltStore(path)
			}
		}
		if err != nil {
			t.Fatalf("step %d: %v", step, err)
		}
	}
}

// The list of segments that an earlier version has stored is moved to the new file, once.
func TestEarlierSegmentList(t *testing.T) {
	config := testConfig(t)
	config.SegmentBytes = 16 << 10
	open := func(fresh bool) *Storage {
		t.Helper()
		s, err := openStorage(config, fresh)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	const last = 100
	s := open(true)
	for i := range uint64(last) {
		if err := s.Log.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: make([]byte, 1000)}); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(s.Stable.SetUint64(termKey, 1), s.MarkBegun(), s.Close()); err != nil {
		t.Fatal(err)
	}

	dir := filepath.Join(config.Dir, RaftDir, "wal")
	list := segmentList{disk: config.FS}
	state, err := list.Load(dir)
	if err == nil {
		err = errors.Join(list.Close(), os.Remove(filepath.Join(dir, "segments.db")))
	}
	if err != nil || len(state.Segments) < 3 {
		t.Fatal(state, err)
	}
	var old metadb.BoltMetaDB
	_, err = old.Load(dir)
	if err = errors.Join(err, old.CommitState(state), old.Close()); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		s = open(false)
		if got, err := s.Log.LastIndex(); err != nil || got != last {
			t.Errorf("the log ends at %d, %v, want %d", got, err, last)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(filepath.Join(dir, metadb.FileName)); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("the old list is still there: %v", err)
		}
	}
}

// An error of the operating system is not reported as damage: the operator would replace an intact
// directory.
func TestErrorsThatAreNotDamage(t *testing.T) {
	for err, damaged := range map[error]bool{
		&os.PathError{Op: "open", Path: "x.db", Err: syscall.EACCES}: false,
		fmt.Errorf("map: %w", syscall.ENOMEM):                        false,
		errors.New("invalid database"):                               true,
	} {
		if got := withBoltRecovery("x.db", func() error { return err }); strings.Contains(got.Error(), "damaged") != damaged || !strings.Contains(got.Error(), "x.db") {
			t.Errorf("%v: %v", err, got)
		}
	}
}

// checkBolt returns for any content of a file, and Bolt can use every file that it accepts. The
// meta pages get right checksums here, so that the other checks are reached.
func FuzzBoltFile(f *testing.F) {
	path := filepath.Join(f.TempDir(), "stable.db")
	store, err := raftboltdb.NewBoltStore(path)
	if err != nil {
		f.Fatal(err)
	}
	for key := range boltKeys["conf"] {
		if err := store.Set([]byte(key), make([]byte, 1000)); err != nil { // together more than a page
			f.Fatal(err)
		}
	}
	if err := store.Close(); err != nil {
		f.Fatal(err)
	}
	whole, err := os.ReadFile(path)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(whole)
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > 2*len(whole) {
			return
		}
		data = append([]byte(nil), data...)
		for at := boltPageHeader; at+boltMeta <= min(len(data), 2*os.Getpagesize()); at += os.Getpagesize() {
			sum := fnv.New64a()
			sum.Write(data[at : at+56])
			binary.LittleEndian.PutUint64(data[at+56:], sum.Sum64())
		}
		path := filepath.Join(t.TempDir(), "stable.db")
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := checkBolt(path); err != nil {
			return
		}
		// Bolt can use a file that passes.
		if len(data) > 0 {
			store, err := raftboltdb.NewBoltStore(path)
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(store.Set(voteKey, make([]byte, 10_000)), store.Close()); err != nil {
				t.Fatal(err)
			}
			if err := checkBolt(path); err != nil {
				t.Fatal(err)
			}
		}
	})
}
