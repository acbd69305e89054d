package session

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"holdfast/test/kit/need"
)

func pieces(frozen func(func([]byte))) (all [][]byte) {
	frozen(func(piece []byte) { all = append(all, slices.Clone(piece)) })
	return all
}

// The index agrees with a map while it grows and shrinks, undoes every change, and leaves frozen copies as they were.
func TestIndexAgainstMap(t *testing.T) {
	seed := need.Seed(t)
	t.Log("seed", seed)
	dice := rand.New(rand.NewPCG(seed, 0))
	var x Index
	model := map[ID]Record{}
	for round := range 40 {
		frozen := x.Freeze()
		before, changed := pieces(frozen), maps.Clone(model)
		var inverses []func()
		undo := func(inverse func()) { inverses = append(inverses, inverse) }
		for range 500 {
			n := dice.Uint64N(3000)
			r := Record{ID: ID{Handle(n / 2 * 0x9e3779b97f4a7c15), n}, User: User{dice.Uint64N(4) << 62, dice.Uint64N(3)}, Began: dice.Int64(), Unreadable: n%7 == 0}
			if dice.IntN(20) < round%20 {
				x.Delete(r.ID, undo)
				delete(changed, r.ID)
			} else {
				x.Put(r, undo)
				changed[r.ID] = r
			}
		}
		if round%3 == 0 {
			for _, inverse := range slices.Backward(inverses) {
				inverse()
			}
		} else {
			model = changed
		}
		want := slices.SortedFunc(maps.Values(model), Record.compare)
		if !slices.Equal(slices.Collect(x.From(0)), want) || !slices.EqualFunc(pieces(frozen), before, bytes.Equal) {
			t.Fatalf("round %d: the records or the frozen copy are wrong", round)
		}
		byUser, counted, named := map[User][]Record{}, map[uint64]bool{}, 0
		for _, r := range want {
			if r.User != Nobody {
				byUser[r.User], counted[r.User[0]], named = append(byUser[r.User], r), true, named+1
			}
		}
		for user, records := range byUser {
			if _, sessions, users, _ := x.Counts(); !slices.Equal(slices.Collect(x.Of(user)), records) || users != len(counted) || sessions != named {
				t.Fatalf("round %d: the sessions of %v, or %d users, are wrong", round, user, users)
			}
		}
		var decoded Index
		for _, piece := range pieces(x.Freeze()) {
			if err := decoded.Decode(piece); err != nil {
				t.Fatal(err)
			}
		}
		if !decoded.Equal(&x) {
			t.Fatalf("round %d: decoding gives another index", round)
		}
	}
}

func FuzzDecode(f *testing.F) {
	x, fences, ignore := Index{Pass: Pass{Running: true}}, Fences{}, func(func()) {}
	x.Put(Record{ID: ID{1, 2}, User: User{3, 4}, Limit: Idle}, ignore)
	x.Schedule(Check{At: 5}, ignore)
	fences.Add(Fence{Until: 6}, ignore)
	f.Add(pieces(x.Freeze())[0])
	f.Add(pieces(fences.Freeze())[0])
	f.Fuzz(func(t *testing.T, piece []byte) {
		var x, again Index
		var fences Fences
		if fences.Decode(piece) == nil {
			if fences.Reap(1<<63-1, len(piece)); fences.Len() > 0 {
				t.Error("a fence never ends")
			}
		}
		if x.Decode(piece) != nil {
			return
		}
		for _, piece := range pieces(x.Freeze()) {
			if err := (Loader{&again}).Decode(piece); err != nil {
				t.Fatal(err)
			}
		}
		Loader{&again}.Finish()
		if !again.Equal(&x) {
			t.Error("it does not survive another round trip")
		}
	})
}
