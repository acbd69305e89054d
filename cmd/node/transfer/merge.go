package transfer

import (
	"fmt"
	"maps"
	"slices"

	"holdfast/cmd/node/internal/plural"
)

// merger tracks an import that puts the keys of all the source's databases into one target database. Its methods do
// nothing on a nil merger.
type merger struct {
	into  int
	moved map[int]int // number of keys imported from each database other than the target database
	// taken holds the key names imported so far. It is used only in a dry run from several databases without
	// Options.Replace, and is otherwise nil. A dry run writes nothing, so the target cannot detect that a name occurs
	// twice.
	taken map[string]bool
}

// newMerger returns the merger for an import, or nil if the keys keep their database numbers or the source has no
// databases.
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
