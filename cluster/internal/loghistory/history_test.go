package loghistory

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"holdfast/fsm/wire"
	"holdfast/test/kit/need"
)

// log has the epoch of each entry, from index 1 on.
type log []Epoch

// grow appends the entries of some leaders. Their terms repeat those of other branches, and their stamps do not.
func (l log) grow(dice *rand.Rand) log {
	l = slices.Clone(l)
	for range dice.IntN(4) {
		e := Epoch{Term: l.history().Current().Term + 1 + dice.Uint64N(2), First: uint64(len(l)) + 1, Stamp: dice.Int64() | 1}
		l = append(l, slices.Repeat(log{e}, 1+dice.IntN(3))...)
	}
	return l
}

func (l log) history() (h History) {
	for _, e := range slices.Compact(slices.Clone(l)) {
		h = h.Begin(e)
	}
	return h.EndAt(uint64(len(l)))
}

// A history lacks a position exactly if the whole logs differ up to there. One that has forgotten epochs may miss a
// difference, but never invents one, and inherits them back from a log that agrees.
func TestLacksAgainstWholeLogs(t *testing.T) {
	seed := need.Seed(t)
	dice := rand.New(rand.NewPCG(seed, 0))
	for range 5000 {
		a := log{}.grow(dice).grow(dice)
		b := a[:dice.IntN(len(a)+1)].grow(dice)
		whole := b.history()
		short := History{whole.Epochs[dice.IntN(len(whole.Epochs)+1):], whole.Last}
		for i := range a {
			p := a.history().At(uint64(i + 1))
			want := i >= len(b) || !slices.Equal(a[:i+1], b[:i+1])
			if whole.Lacks(p) != want || short.Lacks(p) && !want {
				t.Fatalf("seed %d: %v lacks %v of %v: %v, and shortened %v; want %v", seed, b, p, a, whole.Lacks(p), short.Lacks(p), want)
			}
		}
		if got := short.Inherit(b.grow(dice).history(), short.Last); !slices.Equal(got.Epochs, whole.Epochs) {
			t.Fatalf("seed %d: %v inherits %v, want %v", seed, short, got, whole)
		}
		rivals := slices.ContainsFunc(a, func(x Epoch) bool {
			return slices.ContainsFunc(b, func(y Epoch) bool { return x.Term == y.Term && x != y })
		})
		if _, found := a.history().Rival(whole); found != rivals {
			t.Fatalf("seed %d: %v and %v have rival leaders: %v, want %v", seed, a, b, found, rivals)
		}
	}
}

// A leader's request may be from before its first entry, and arrive after the follower has committed that.
func TestEpochWithoutStamp(t *testing.T) {
	follower := History{}.Begin(Epoch{2, 5, 77}).EndAt(9)
	leader := History{}.Begin(Epoch{Term: 2, First: 5})
	if _, rival := follower.Rival(leader); rival || leader.Contradicts(follower.At(9)) {
		t.Error("the leader contradicts its own entries")
	}
	if !(History{}).Begin(Epoch{Term: 2, First: 4}).Contradicts(follower.At(9)) {
		t.Error("a leader whose term begins elsewhere agrees")
	}
}

func TestHistoryIsBounded(t *testing.T) {
	var h History
	for i := range uint64(MaxEpochs + 10) {
		h = h.Begin(Epoch{i + 1, i + 1, 1})
	}
	var e wire.Encoder
	h.Encode(&e)
	if got := Decode(&wire.Decoder{Buf: e.Buf}); len(got.Epochs) != MaxEpochs || got.Current().Term != MaxEpochs+10 {
		t.Errorf("%d epochs up to %v", len(got.Epochs), got.Current())
	}
}

func FuzzDecode(f *testing.F) {
	var seed wire.Encoder
	History{[]Epoch{{2, 2, 5}, {4, 9, -1}}, 12}.Encode(&seed)
	f.Add(seed.Buf)
	f.Add([]byte{9, 2, 4, 5, 1, 3, 6, 1})
	f.Fuzz(func(t *testing.T, data []byte) {
		h := Decode(&wire.Decoder{Buf: data})
		var e wire.Encoder
		h.Encode(&e)
		if again := Decode(&wire.Decoder{Buf: e.Buf}); !reflect.DeepEqual(again, h) || h.Lacks(h.At(h.Last)) {
			t.Errorf("%v, encoded and decoded %v", h, again)
		}
	})
}
