package transfer

import (
	"fmt"
	"maps"
	"slices"

	"holdfast/cmd/node/internal/plural"
)

// merger follows the keys of a source with databases, if all go into one.
type merger struct {
	into  int
	moved map[int]int     // keys that were taken, by their own database
	taken map[string]bool // only in a dry run from several databases, where the target cannot tell that a name comes twice
}

// newMerger returns nil if keys keep their databases, or have none.
func newMerger(o Options, p plan) *merger {
	if o.DB < 0 || p.databases == nil {
		return nil
	}
	m := &merger{into: o.DB, moved: map[int]int{}}
	if o.DryRun && !o.Replace && len(p.databases) > 1 {
		m.taken = map[string]bool{}
	}
	return m
}

func (m *merger) hasTaken(key []byte) bool { return m != nil && m.taken[string(key)] }

func (m *merger) noteTaken(db int, key string) {
	if m == nil {
		return
	}
	if db != m.into {
		m.moved[db]++
	}
	if m.taken != nil {
		m.taken[key] = true
	}
}

func (m *merger) notes() (notes []string) {
	if m == nil {
		return nil
	}
	for _, db := range slices.Sorted(maps.Keys(m.moved)) {
		notes = append(notes, fmt.Sprintf("database %d takes %s of database %d, because --db or the number at the end of --to says so",
			m.into, plural.Of(m.moved[db], "key"), db))
	}
	return notes
}
