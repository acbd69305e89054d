package endings

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"holdfast/fsm/session"
	"holdfast/test/kit/need"
)

func noUndo(func()) {}

func piecesOf(l *Log) (pieces [][]byte) {
	l.Encode(func(piece []byte) { pieces = append(pieces, bytes.Clone(piece)) })
	return pieces
}

func decoded(t *testing.T, pieces [][]byte) (l Log) {
	for _, piece := range pieces {
		if err := l.Decode(piece); err != nil {
			t.Fatal(err)
		}
	}
	return l
}

// A log finds every entry from the time that it claims to reach back to, within its limits, and through rollbacks and
// snapshots.
func TestLogAgainstList(t *testing.T) {
	seed := need.Seed(t)
	dice := rand.New(rand.NewPCG(seed, 0))
	limits := Limits{Age: 100_000, Bytes: 40_000}
	userOf := func(n int) session.User { return session.UserOf([]byte{byte(n)}) }
	var log, frozen Log
	var frozenPieces [][]byte
	var all []Entry
	now := int64(1)
	for step := range 6000 {
		now += dice.Int64N([]int64{5, 500}[step/1500%2])
		log.Trim(limits, now, now)
		if log.Bytes() > limits.Bytes {
			t.Fatalf("seed %d: %d bytes", seed, log.Bytes())
		}
		var inverses []func()
		before := len(all)
		for range dice.IntN(4) {
			e := Entry{At: now - dice.Int64N(2), Cause: Cause(dice.IntN(int(UserOrder))), User: userOf(dice.IntN(200))[0], Handle: session.Handle(dice.Uint64())}
			e.By = []string{"", "admin", "app"}[dice.IntN(3)]
			log.Add(e, now, func(inverse func()) { inverses = append(inverses, inverse) })
			all = append(all, e)
		}
		if dice.IntN(4) == 0 {
			for _, inverse := range slices.Backward(inverses) {
				inverse()
			}
			all = all[:before]
		}
		if step%100 != 0 {
			continue
		}
		if !slices.EqualFunc(piecesOf(&frozen), frozenPieces, bytes.Equal) {
			t.Fatalf("seed %d: a frozen copy has changed", seed)
		}
		frozen, frozenPieces = log.Frozen(), piecesOf(&log)
		if copied := decoded(t, frozenPieces); copied.Bytes() != log.Bytes() {
			t.Fatalf("seed %d: a copy has %d bytes, want %d", seed, copied.Bytes(), log.Bytes())
		} else if step%200 == 0 {
			log = copied
		}
		user := userOf(dice.IntN(200))
		found := slices.Collect(log.Find(Query{User: user}))
		for _, e := range all {
			isFound := slices.Contains(found, e)
			if e.User == user[0] && (e.At >= log.Since() && !isFound || e.At < now-limits.Age && isFound) {
				t.Fatalf("seed %d: at %d, since %d, found is %v for %+v", seed, now, log.Since(), isFound, e)
			}
		}
		for _, e := range found {
			if !slices.Contains(all, e) || !slices.Contains(slices.Collect(log.Find(Query{Handle: e.Handle})), e) {
				t.Fatalf("seed %d: %+v was never added, or is not found by its handle", seed, e)
			}
		}
	}
}

// Whatever a damaged snapshot holds, a log that accepts it can be searched and trimmed.
func FuzzDecode(f *testing.F) {
	var log Log
	var index session.Index
	var deletions Deletions
	index.Put(session.Record{User: session.User{1}, Group: 1}, noUndo)
	log.Add(Entry{At: 1, User: 1, Label: Label{Prefix: "s:"}}, 1, noUndo)
	log.AddBulk(Entry{At: 2, Cause: Flush}, []*session.Rule{{Group: 1}}, index.Members(), 2, noUndo)
	log.Add(Entry{At: 3, User: 1}, 3, noUndo)
	deletions.Hold(Entry{At: 4, User: 1}, 4, noUndo)
	f.Add(piecesOf(&log)[0])
	f.Add(deletions.Encode())
	f.Fuzz(func(t *testing.T, piece []byte) {
		var l Log
		var d Deletions
		if d.Decode(piece) == nil {
			d.Release(1<<62, func(e Entry) { _ = e.Cause.String() })
		}
		if l.Decode(piece) != nil {
			return
		}
		for e := range l.Find(Query{User: session.User{1}}) {
			_ = e.Cause.String()
		}
		if l.Trim(Limits{}, 5, 5); l.Bytes() != 0 {
			t.Errorf("%d bytes are left", l.Bytes())
		}
	})
}
