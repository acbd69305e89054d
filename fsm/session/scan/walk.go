package scan

import (
	"slices"
	"strconv"
)

// Limits of Scanner.Walk. They bound its time for values with cycles or with many references to one container.
// Scanner.IDs shares them, so changing the first two needs a new cluster version.
const (
	maxWalkDepth    = 10
	maxWalkMembers  = 2000 // members visited in one value, on all levels together
	maxWalkElements = 4    // elements visited of each list
)

// Leaf is a scalar that Scanner.Walk has found. Its bytes are valid only during the visit.
type Leaf struct {
	Steps [][]byte // the names and list indexes that lead to it from where the walk began
	Text  []byte   // a string, or an integer in decimal; empty for any other scalar
	Empty bool     // it is null, false or ""
}

// Walk visits the scalars at and below a path in one pass, and reports whether the value can be decoded. visit must not use
// the same Scanner.
func (s *Scanner) Walk(path Path, value []byte, visit func(Leaf)) bool {
	if len(value) > MaxValueBytes {
		return false
	}
	return slices.ContainsFunc(path.alternatives, func(stages []stage) bool {
		return s.walkFrom(s.follow(stages, value), stages[len(stages)-1].format, maxWalkElements, visit)
	})
}

// walkFrom is Walk from the leaf at which the latest scan has ended, in the format f. It visits at most the given number of
// elements of each list.
func (s *Scanner) walkFrom(l leaf, f format, elements int, visit func(Leaf)) bool {
	w := walker{Scanner: s, visit: visit, elements: elements, left: maxWalkMembers, links: len(s.members) + maxWalkMembers}
	switch {
	case l.kind == malformed || l.kind == stray:
		return false
	case l.kind != unfit:
		w.scalar(l)
	case f == formatJSON || f == formatJWT:
		w.json(s.jsonReached)
	default:
		w.item(s.reached)
	}
	return true
}

type walker struct {
	*Scanner
	visit    func(Leaf)
	steps    [][]byte
	stack    [maxWalkDepth][]byte // the memory of steps
	elements int                  // how many elements of each list may be visited
	left     int                  // how many more members may be visited
	links    int                  // how many more members of the outline may be looked at, including those that are skipped
}

func (w *walker) scalar(l leaf) {
	w.visit(Leaf{Steps: w.steps, Text: l.text, Empty: l.kind == absent})
}

// descend adds a step, unless a limit forbids that. The step is the name, or the index if that is not negative.
func (w *walker) descend(name []byte, index int) bool {
	if w.left == 0 || len(w.steps) == maxWalkDepth || index >= w.elements || index < 0 && (len(name) == 0 || len(name) > maxNameBytes) {
		return false
	}
	w.left--
	if index >= 0 {
		name = []byte(strconv.Itoa(index))
	}
	w.steps = append(w.stack[:len(w.steps)], name)
	return true
}

func (w *walker) ascend() { w.steps = w.steps[:len(w.steps)-1] }

func (w *walker) item(at ref) {
	if w.items[at].kind != container {
		w.scalar(w.Scanner.leaf(at))
		return
	}
	for next := w.items[at].last; next != 0 && w.links > 0; next = w.members[next].previous {
		m := w.members[next]
		name := w.bytes(w.items[m.key].text)
		if w.items[m.key].kind == positive {
			name = strconv.AppendUint(nil, w.items[m.key].number, 10)
		}
		w.links--
		if w.descend(name, int(m.index)) {
			w.item(m.value)
			w.ascend()
		}
	}
}

// json visits the value at an offset of well-formed JSON, and returns the offset after it.
func (w *walker) json(at int) int {
	b := w.in
	if b[at] != '{' && b[at] != '[' {
		end := jsonSkip(b, at, 0)
		w.scalar(w.jsonLeaf(b[at:end]))
		return end
	}
	closer := b[at] + 2 // in ASCII, ']' is '['+2 and '}' is '{'+2
	i, more := jsonOpen(b, at, 0)
	for n := 0; more; n++ {
		name, index := []byte(nil), n
		if closer == '}' {
			end, _ := jsonString(b, i)
			name, index = w.jsonLeaf(b[i:end]).text, -1
			i = jsonColon(b, end)
		}
		if w.descend(name, index) {
			i = w.json(i)
			w.ascend()
		} else {
			i = jsonSkip(b, i, 0)
		}
		i, more = jsonComma(b, i, closer)
	}
	return i
}
