package session

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"holdfast/test/kit/need"
)

// A Loader builds the same index as Index.Decode, also from records that are out of order or repeated, and whose hashes
// collide. Both indexes then stay equal under changes.
func TestLoaderAgainstDecode(t *testing.T) {
	seed := need.Seed(t)
	t.Log("seed", seed)
	dice := rand.New(rand.NewPCG(seed, 0))
	for round := range 30 {
		count := 1 + dice.Uint64N(1<<(round%13))
		record := func() Record {
			n := dice.Uint64N(2 * count)
			r := Record{ID: ID{Handle(n / 2 * 0x9e3779b97f4a7c15), n}, Group: Group(dice.IntN(3)), Unread: dice.IntN(2) == 0, Unreadable: n%7 == 0}
			if dice.IntN(3) > 0 {
				r.User = User{dice.Uint64N(1+count/4)*0x9e3779b97f4a7c15 ^ dice.Uint64N(2), 1}
			} else {
				r.Used = dice.Int64N(50)
			}
			return r
		}
		var records []Record
		for range count {
			records = append(records, record())
		}
		slices.SortStableFunc(records[:len(records)*(round%3)/2], Record.compare)

		var bulk, single Index
		e := encoder{write: func(piece []byte) {
			if (Loader{&bulk}).Decode(piece) != nil || single.Decode(piece) != nil {
				t.Fatalf("round %d: a piece is refused", round)
			}
		}}
		for _, r := range records {
			e.record(r)
			e.flush(1000)
		}
		e.flush(0)
		Loader{&bulk}.Finish()
		for _, changes := range []int{0, 300} {
			for range changes {
				added, removed := record(), record()
				for _, x := range []*Index{&bulk, &single} {
					x.put(added)
					x.delete(removed.ID)
				}
			}
			if !bulk.Equal(&single) || bulk.Bytes() != single.Bytes() || !slices.EqualFunc(pieces(bulk.Freeze()), pieces(single.Freeze()), bytes.Equal) {
				t.Fatalf("round %d: after %d changes, the indexes of %d records differ", round, changes, count)
			}
		}
	}
}
