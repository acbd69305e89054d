package container

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// A packed sequence behaves like a slice of slices, and clones of it do not change.
func TestPacked(t *testing.T) {
	dice := rand.New(rand.NewPCG(7, 0))
	var p, frozen Packed
	var model, frozenModel [][]byte
	equal := func(a, b [][]byte) bool { return slices.EqualFunc(a, b, bytes.Equal) }
	for step := range 5000 {
		at := dice.IntN(len(model) + 1)
		removed := dice.IntN(min(len(model)-at, 3) + 1)
		var added [][]byte
		for range dice.IntN(3) {
			added = append(added, bytes.Repeat([]byte{byte(step)}, dice.IntN(200)))
		}
		if len(model) > 100 {
			added = nil
		}
		p.Splice(p.Skip(0, at), removed, added...)
		model = slices.Replace(model, at, at+removed, added...)
		if !equal(p.elements(), model) || p.Len() != len(model) {
			t.Fatalf("step %d: got %d elements, want %d, or others", step, p.n, len(model))
		}
		if !equal(frozen.elements(), frozenModel) {
			t.Fatalf("step %d: a clone changed", step)
		}
		if step%50 == 0 {
			frozen, frozenModel = p, slices.Clone(model)
			p = p.Clone()
		}
	}
}

func TestPackedFind(t *testing.T) {
	var p Packed
	for _, s := range []string{"a", "b", "b", "c"} {
		p.Push([]byte(s))
	}
	for _, test := range []struct {
		s    string
		step int
		want string
	}{{"b", 1, "2 true"}, {"b", 2, "4 true"}, {"c", 2, "8 false"}, {"c", 1, "6 true"}} {
		offset, ok := p.Find([]byte(test.s), test.step)
		if got := fmt.Sprint(offset, ok); got != test.want {
			t.Errorf("find %s, step %d: %s, want %s", test.s, test.step, got, test.want)
		}
	}
}

// elements returns copies of all elements.
func (p *Packed) elements() [][]byte {
	list := make([][]byte, 0, p.n)
	for offset := 0; offset < len(p.b); {
		element, next := p.At(offset)
		list = append(list, slices.Clone(element))
		offset = next
	}
	return list
}
