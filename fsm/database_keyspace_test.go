package fsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"
)

// hashes are that of the keyspace, and hash functions that are difficult for the table because
// many keys collide.
var hashes = map[string]func(key []byte) uint64{
	"xxhash":       hashOf,
	"high bits":    func(key []byte) uint64 { return hashOf(key) & (0x3f << 58) },
	"low bits":     func(key []byte) uint64 { return hashOf(key) & 0xffff },
	"two":          func(key []byte) uint64 { return hashOf(key) & 1 * ^uint64(0) },
	"all the same": func(key []byte) uint64 { return 42 },
}

// A keyspace behaves like a map and visits its keys in order. Snapshots of it do not change.
func TestKeyspace(t *testing.T) {
	for name, hash := range hashes {
		t.Run(name, func(t *testing.T) {
			rand := Rand{uint64(len(name))}
			k := newKeyspace()
			model := map[string]slot{}
			type frozen struct {
				keys  *keyspace
				model map[string]slot
			}
			var snapshots []frozen
			epoch := uint32(0)
			for step := range 9_000 {
				key := fmt.Appendf(nil, "key%d", rand.IntN(800))
				growing := step/3000%2 == 0 // then shrinking, to nothing
				if growing == (rand.IntN(5) > 0) {
					s := slot{hash: hash(key), object: newObject(key, &str{}), deadline: Millis(rand.IntN(2))}
					if old := k.put(s, epoch); old.object != model[string(key)].object {
						t.Fatalf("step %d: put %s replaces %v, want %v", step, key, old, model[string(key)])
					}
					model[string(key)] = s
				} else {
					if old := k.delete(hash(key), key, epoch); old.object != model[string(key)].object {
						t.Fatalf("step %d: delete %s returns %v, want %v", step, key, old, model[string(key)])
					}
					delete(model, string(key))
				}
				if got := k.get(hash(key), key); got.object != model[string(key)].object {
					t.Fatalf("step %d: %s is %v, want %v", step, key, got, model[string(key)])
				}
				if step%500 == 0 {
					snapshots = append(snapshots, frozen{k.snapshot(), maps.Clone(model)})
					epoch++
					if len(snapshots) > 4 {
						snapshots = snapshots[1:]
					}
				}
				if step%300 == 0 {
					checkKeyspace(t, k, model, hash, &rand)
					for _, s := range snapshots {
						checkKeyspace(t, s.keys, s.model, hash, &rand)
					}
				}
			}
			for key := range model {
				k.delete(hash([]byte(key)), []byte(key), epoch)
			}
			if len(k.directory) != 1 || k.keys != 0 || k.expires != 0 || k.bytes != 0 {
				t.Errorf("empty, but %d entries, %d keys, %d deadlines, %d bytes", len(k.directory), k.keys, k.expires, k.bytes)
			}
		})
	}
}

func checkKeyspace(t *testing.T, k *keyspace, model map[string]slot, hash func([]byte) uint64, rand *Rand) {
	t.Helper()
	var want []slot
	expires, bytes := 0, 0
	for _, s := range model {
		want = append(want, s)
		expires += int(s.deadline)
		bytes += s.object.memory()
	}
	slices.SortFunc(want, func(a, b slot) int {
		return cmp.Or(cmp.Compare(a.hash, b.hash), cmp.Compare(a.key(), b.key()))
	})
	if k.keys != len(model) || k.expires != expires || k.bytes != bytes {
		t.Fatalf("%d keys, %d with a deadline, %d bytes; want %d, %d and %d", k.keys, k.expires, k.bytes, len(model), expires, bytes)
	}
	for _, from := range []uint64{0, rand.Uint64(), ^uint64(0)} {
		var got []slot
		k.walk(from, func(s *slot) bool {
			got = append(got, slot{hash: s.hash, object: s.object, deadline: s.deadline})
			return true
		})
		first := slices.IndexFunc(want, func(s slot) bool { return s.hash >= from })
		if first < 0 {
			first = len(want)
		}
		if !slices.Equal(got, want[first:]) {
			t.Fatalf("from %x %d of %d keys are visited, or in another order", from, len(got), len(want)-first)
		}
	}
	for i, b := range k.directory {
		for _, s := range b.slots {
			if b.depth > 0 && s.hash>>(64-b.depth) != uint64(i)>>(k.depth-b.depth) {
				t.Fatalf("hash %x in the bucket %d of depth %d", s.hash, i, b.depth)
			}
		}
	}
	even := func(s *slot) bool { return s.deadline == 0 }
	counted := *k
	counted.countDeep()
	if k.deep != counted.deep {
		t.Fatalf("%d buckets have the directory's depth, but %d are counted", counted.deep, k.deep)
	}
	if len(k.directory) > 2*max(1, len(model), 800) { // 800: similar hashes keep the directory from shrinking
		t.Fatalf("a directory of %d for %d keys", len(k.directory), len(model))
	}
	if s := k.random(rand, even); s.missing() && expires < len(model) || !s.missing() && (!even(&s) || model[s.key()].object != s.object) {
		t.Fatalf("random returns %v", s)
	}
}

// A random choice depends only on the keys, not on the history of the table. Every key can be
// chosen.
func TestRandomKey(t *testing.T) {
	direct, detour := newKeyspace(), newKeyspace()
	key := func(i int) []byte { return fmt.Appendf(nil, "key%d", i) }
	put := func(k *keyspace, i int) { k.put(slot{hash: hashOf(key(i)), object: newObject(key(i), &str{})}, 0) }
	for i := range 5000 {
		put(detour, i)
	}
	for i := range 4900 {
		detour.delete(hashOf(key(i)), key(i), 0)
	}
	for i := 4900; i < 5000; i++ {
		put(direct, i)
	}
	all := func(*slot) bool { return true }
	chosen := map[string]int{}
	for seed := range uint64(20_000) {
		a, b := Rand{seed}, Rand{seed}
		x, y := direct.random(&a, all), detour.random(&b, all)
		if x.key() != y.key() || a != b {
			t.Fatalf("seed %d: %s and %s", seed, x.key(), y.key())
		}
		chosen[x.key()]++
	}
	for i := 4900; i < 5000; i++ {
		if n := chosen[string(key(i))]; n < 80 || n > 400 {
			t.Errorf("%s was chosen %d times in 20000, of 100 keys", key(i), n)
		}
	}
}
