package fsm

import (
	"cmp"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"
	"weak"
)

// A loaded keyspace equals one that was filled key by key, however the hashes are spread.
func TestLoader(t *testing.T) {
	spreads := map[string]func([]byte) uint64{
		"even":      hashOf,
		"low":       func(key []byte) uint64 { return hashOf(key) >> 3 },
		"clustered": func(key []byte) uint64 { return hashOf(key) | 0xffffff<<40 },
	}
	for name, hash := range spreads {
		for _, count := range []int{1, bucketSlots, bucketSlots + 1, loadBatchKeys, 3*loadBatchKeys + 7} {
			t.Run(fmt.Sprint(name, count), func(t *testing.T) {
				rand := Rand{uint64(count)}
				values := map[string]string{}
				for i := range count {
					values[fmt.Sprint("key", i)] = strings.Repeat(fmt.Sprint(i%10), rand.IntN(maxShort+100))
				}
				keys := slices.SortedFunc(maps.Keys(values), func(a, b string) int { return cmp.Compare(hash([]byte(a)), hash([]byte(b))) })
				l := loader{db: New().dbs[0], workers: startLoadWorkers(count%3, func(work func()) { work() })}
				defer l.workers.stop()
				for i, key := range keys {
					l.add(slot{hash: hash([]byte(key)), deadline: Millis(i % 2)}, []byte(key), &str{b: []byte(values[key])})
				}
				l.finish()
				k, model := l.db.keys, map[string]slot{}
				for i, key := range keys {
					s := k.get(hash([]byte(key)), []byte(key))
					if s.missing() {
						t.Fatalf("%s is missing", key)
					}
					if text, _ := bytesOf(s.value()); string(text) != values[key] || s.deadline != Millis(i%2) {
						t.Fatalf("%s has the value %q and the deadline %d", key, text, s.deadline)
					}
					model[key] = s
				}
				checkKeyspace(t, k, model, hash, &rand)
				for i := 1; i < count; i += 2 {
					s := k.first()
					if s.missing() || s.key() != keys[i] {
						t.Fatalf("%v expires next, want %s", s, keys[i])
					}
					k.delete(s.hash, s.keyBytes(), 0)
				}
			})
		}
	}
}

func TestRestoreWithHelpers(t *testing.T) {
	m := New()
	for i := range 10 * loadBatchKeys {
		key := fmt.Append(nil, "key", i)
		m.dbs[i%2].put(slot{hash: hashOf(key), object: newObject(key, &str{b: []byte(strings.Repeat("v", i%99))})}, 0)
	}
	file, restored, run := fileOf(t, m), New(), func(work func()) { work() }
	if len(file) < 2*DumpBuffer {
		t.Fatalf("%d bytes do not refill the reader's buffer twice", len(file))
	}
	if err := restored.RestoreWith(strings.NewReader(file), 3, run); err != nil {
		t.Fatal(err)
	}
	for want, bad := range map[string]string{
		"unexpected end of file": file[:len(file)/2],
		"checksum mismatch":      strings.Replace(file, "vvv", "vwv", 1),
		"duplicate key":          strings.Replace(file, "key1002", "key1000", 1),
	} {
		if err := restored.RestoreWith(strings.NewReader(bad), 3, run); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if fileOf(t, restored) != file {
		t.Error("the restored state differs")
	}
}

// DropKeys leaves no reference to the keys or their session index, and a restore makes the machine answer again.
func TestDropKeys(t *testing.T) {
	m := New()
	key := []byte("key")
	m.dbs[1].put(slot{hash: hashOf(key), object: newObject(key, &str{b: []byte("v")})}, 0)
	file, old := fileOf(t, m), weak.Make(m.dbs[1])
	exists := []Call{{DB: 1, Args: [][]byte{[]byte("EXISTS"), key}}}
	m.Read(0, 0, exists)
	m.DropKeys()
	runtime.GC()
	if replies, _ := m.Read(0, 0, exists); len(replies) > 0 || old.Value() != nil {
		t.Errorf("after DropKeys, a read gets %q; the database is freed: %v", replies, old.Value() == nil)
	}
	if err := m.Restore(strings.NewReader(file)); err != nil {
		t.Fatal(err)
	}
	if replies, _ := m.Read(0, 0, exists); len(replies) != 1 || string(replies[0]) != string(Int(1)) {
		t.Errorf("after a restore, a read gets %q", replies)
	}
}
