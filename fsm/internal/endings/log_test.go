package endings

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"holdfast/fsm/session"
	"holdfast/test/kit/need"
)

func findAll(l *Log, q Query) (found []Entry) {
	for _, entries := range l.Find(q) {
		found = slices.AppendSeq(found, entries)
	}
	return found
}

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

// A log finds every entry, or its trace, from the time that it claims to reach back to, within its limits, and through rollbacks and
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
		if log.singles.bytes > limits.Bytes || log.Bytes()-log.singles.bytes > limits.Bytes {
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
		if dice.IntN(150) == 0 {
			e := Entry{At: now, Cause: []Cause{Revoke, TTL}[dice.IntN(2)], DB: uint8(dice.IntN(2)), Label: Label{By: "mass"}}
			for range dice.IntN(2500) {
				e.User, e.Handle = userOf(dice.IntN(200))[0], session.Handle(dice.Uint64())
				log.Add(e, now, func(inverse func()) { inverses = append(inverses, inverse) })
				all = append(all, e)
			}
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
		found := findAll(&log, Query{User: user})
		for _, e := range all {
			if e.User != user[0] {
				continue
			}
			isFound := slices.Contains(found, e)
			hasTrace := slices.ContainsFunc(found, func(trace Entry) bool { return isSameKind(&trace, &e) && trace.At <= e.At && e.At <= trace.Until })
			if e.At >= log.Since() && !isFound && !hasTrace || e.At < now-limits.Age && isFound {
				t.Fatalf("seed %d: at %d, since %d, found is %v for %+v", seed, now, log.Since(), isFound, e)
			}
		}
		for _, e := range found {
			if !e.Unlisted && (!slices.Contains(all, e) || !slices.Contains(findAll(&log, Query{Handle: e.Handle}), e)) {
				t.Fatalf("seed %d: %+v was never added, or is not found by its handle", seed, e)
			}
		}
	}
}

// However large and however slow a mass ending is, a full log loses none of its single endings or smaller mass endings to it. A
// copy from a snapshot, which has to count the recent entries again, stays equal to the log.
func TestMassEndingDisplacesNothing(t *testing.T) {
	seed := need.Seed(t)
	dice := rand.New(rand.NewPCG(seed, 0))
	limits := Limits{Age: 7 * 24 * 3600_000, Bytes: 100_000}
	var log, twin Log
	now := int64(1)
	add := func(count int, pause int64, e Entry) {
		for range count {
			now += pause
			e.At, e.User, e.Handle = now, dice.Uint64(), session.Handle(dice.Uint64())
			for _, l := range []*Log{&log, &twin} {
				l.Trim(limits, now, now)
				l.Add(e, now, noUndo)
			}
			if dice.IntN(3000) == 0 {
				twin = decoded(t, piecesOf(&twin))
			}
		}
	}
	settle := func() []Entry {
		now += 10 * waveWindow
		log.Trim(limits, now, now)
		twin.Trim(limits, now, now)
		return slices.DeleteFunc(slices.Collect(log.All()), func(e Entry) bool { return e.By == "mass" })
	}
	add(4000, 5000, Entry{Cause: Logout})
	add(300, 0, Entry{Cause: Revoke})
	before, since := settle(), log.Since()
	for range 12 {
		add(100+dice.IntN(8000), []int64{0, 1, 300}[dice.IntN(3)], Entry{Cause: Cause(dice.IntN(3)), Label: Label{By: "mass"}})
		after := settle()
		if !slices.Equal(before, after) || log.Since() != since || log.Bytes() > 2*limits.Bytes {
			t.Fatalf("seed %d: %d of %d entries are left, in %d bytes", seed, len(after), len(before), log.Bytes())
		}
		if !slices.EqualFunc(piecesOf(&log), piecesOf(&twin), bytes.Equal) {
			t.Fatalf("seed %d: the copy differs", seed)
		}
	}
	if len(before) >= 4300 || len(log.traces) == 0 {
		t.Errorf("seed %d: the log was never full", seed)
	}
}

// Many mass endings leave few traces, and the log gives up its claim to a time before it gives up a trace.
func TestTracesAreBounded(t *testing.T) {
	limits := Limits{Age: 7 * 24 * 3600_000, Bytes: 20_000}
	for _, prefixes := range []int{1, 2 * maxTraces} {
		var log Log
		var all []Entry
		for i := range 2 * maxTraces {
			now := int64(1+i) * 3 * waveWindow
			e := Entry{At: now, Cause: TTL, Label: Label{Prefix: fmt.Sprint(i % prefixes)}}
			for range 2 * blockRows {
				log.Add(e, now, noUndo)
			}
			log.Trim(limits, now, now)
			all = append(all, e)
		}
		found := findAll(&log, Query{})
		for _, e := range all {
			covers := func(f Entry) bool { return isSameKind(&f, &e) && f.At <= e.At && e.At <= max(f.At, f.Until) }
			if e.At >= log.Since() && !slices.ContainsFunc(found, covers) {
				t.Fatalf("%d prefixes: %+v is lost", prefixes, e)
			}
		}
		if len(log.traces) > min(maxTraces, prefixes*maxTracesOfKind) {
			t.Errorf("%d prefixes have %d traces", prefixes, len(log.traces))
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
	for range 4 * blockRows {
		log.Add(Entry{At: 4, User: 1}, 4, noUndo)
	}
	log.Trim(Limits{Age: 100, Bytes: 10_000}, 4, 4)
	log.Cover(session.Compile([]session.Policy{{Prefix: "s:", Kind: "user", Value: "@text"}}), 4)
	f.Add(piecesOf(&log)[0])
	deletions.SawSuccession(Succession{User: 1}, 4, noUndo)
	f.Add(deletions.EncodeSuccessions())
	f.Fuzz(func(t *testing.T, piece []byte) {
		var l Log
		var d Deletions
		if d.Decode(piece) == nil || d.DecodeSuccessions(piece) == nil {
			d.Release(1<<62, func(e Entry) { _ = e.Cause.String() })
		}
		if l.Decode(piece) != nil {
			return
		}
		for _, e := range findAll(&l, Query{User: session.User{1}}) {
			_ = e.Cause.String()
		}
		if l.Trim(Limits{}, 5, 5); l.Bytes() != 0 {
			t.Errorf("%d bytes are left", l.Bytes())
		}
	})
}
