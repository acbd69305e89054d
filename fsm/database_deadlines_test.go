package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
)

// A database always knows the key that expires first, whatever happens to it,
// and also if snapshots share it.
func TestDeadlines(t *testing.T) {
	rand := Rand{3}
	d := newDatabase(nil)
	epoch := uint32(0)
	model := map[string]Millis{}
	first := func() (string, bool) {
		var keys []string
		for key, deadline := range model {
			if deadline != 0 {
				keys = append(keys, key)
			}
		}
		if len(keys) == 0 {
			return "", false
		}
		return slices.MinFunc(keys, func(a, b string) int {
			return cmp.Or(cmp.Compare(model[a], model[b]), cmp.Compare(hashOf([]byte(a)), hashOf([]byte(b))))
		}), true
	}
	for step := range 10_000 {
		key := fmt.Appendf(nil, "key%d", rand.IntN(80))
		hash := hashOf(key)
		deadline := Millis(rand.IntN(40)) // many are equal, and some are 0
		s := d.keys.get(hash, key)
		switch rand.IntN(6) {
		case 0, 1:
			d.put(slot{hash: hash, object: newObject(key, &str{}), deadline: deadline}, epoch)
			model[string(key)] = deadline
		case 2, 3:
			if !s.missing() {
				d.setDeadline(hash, key, deadline, epoch)
				model[string(key)] = deadline
			}
		case 4:
			d.delete(hash, key, epoch)
			delete(model, string(key))
		case 5:
			if !s.missing() {
				d.own(hash, key, epoch)
			}
			if rand.IntN(20) == 0 {
				epoch++ // a snapshot
			}
		}
		key1, any := first()
		got := d.keys.first()
		if any == got.missing() || any && (got.key() != key1 || got.deadline != model[key1]) {
			t.Fatalf("step %d: next is %v, want %s at %d", step, got, key1, model[key1])
		}
		checkBuckets(t, d.keys)
	}
	for last := Millis(0); ; {
		next := d.keys.first()
		if next.missing() {
			break
		}
		if next.deadline < last {
			t.Fatalf("%d after %d", next.deadline, last)
		}
		last = next.deadline
		d.delete(next.hash, next.keyBytes(), epoch)
	}
	if n := len(d.keys.deadlines.Items()); n > 0 {
		t.Errorf("%d buckets are left among the deadlines", n)
	}
}

// checkBuckets checks that the heap has exactly the buckets with deadlines, each under its earliest one.
func checkBuckets(t *testing.T, k *keyspace) {
	t.Helper()
	timed := 0
	var last *bucket
	for _, b := range k.directory {
		if b == last {
			continue
		}
		last = b
		if b.next != b.earliest() {
			t.Fatalf("a bucket has the deadline %d, but its keys %d", b.next, b.earliest())
		}
		if b.next == 0 {
			continue
		}
		if timed++; k.deadlines.Items()[b.heapPos] != b {
			t.Fatal("the heap holds another bucket than the table")
		}
	}
	if timed != len(k.deadlines.Items()) {
		t.Fatalf("%d buckets in the heap, %d with deadlines", len(k.deadlines.Items()), timed)
	}
}
