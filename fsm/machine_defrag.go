package fsm

import (
	"holdfast/fsm/internal/container"
	"holdfast/fsm/internal/pagemap"
)

// Defrag is one defragmentation of the heap, which frees the pages that a few keys keep in use.
//
// Go allocates each size from spans of pages of its own, and never moves an object. When most values of one size are deleted,
// the survivors keep nearly all of those spans, which are useless to values of other sizes. A few such generations would
// take any multiple of maxmemory. A Defrag therefore walks the keyspace twice: Survey measures how full each page is, and
// Move copies what lies on sparse pages. The allocator packs those copies into the holes of other spans, and the next garbage
// collection frees the emptied ones.
//
// Both walks take short steps between entries, and change no replicated state. Move treats what it moves as a write would, so
// snapshots are not disturbed: see Snapshot. TestAgreement and TestDefragFreesPages guard that.
type Defrag struct {
	m     *Machine
	pages *pagemap.Map
	mover container.Mover

	// The position of the current walk.
	db      int
	hash    uint64 // the lowest hash of the keys that are left in the database
	element int    // the position within the value of the key with that hash: see object.relocate
}

// defragStep is the container.Mover.Work after which a step ends.
const defragStep = 2048

// Defragment returns a Defrag, whose walks have yet to be taken. Each should get another seed.
func (m *Machine) Defragment(seed uint64) *Defrag { return &Defrag{m: m, pages: pagemap.New(seed)} }

// Survey takes one step of the first walk, and reports whether there are more.
func (d *Defrag) Survey() (more bool) {
	d.m.mu.RLock()
	defer d.m.mu.RUnlock()
	return d.step(func(address uintptr, bytes int) bool {
		d.pages.Add(address, sizeClass(bytes))
		return false
	})
}

// Wasted returns how many bytes Survey has found unused on sparse pages.
func (d *Defrag) Wasted() int64 { return d.pages.Wasted() }

// Move takes one step of the second walk, and reports whether there are more.
func (d *Defrag) Move() (more bool) {
	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	return d.step(func(address uintptr, bytes int) bool { return d.pages.ShouldMove(address, sizeClass(bytes)) })
}

// step advances the walk, and moves the allocations that wants selects. After the last step, the walk starts anew.
func (d *Defrag) step(wants func(address uintptr, bytes int) bool) (more bool) {
	d.mover = container.Mover{Wants: wants}
	for ; d.mover.Work < defragStep; d.mover.Work++ {
		if d.db >= len(d.m.dbs) {
			d.db, d.hash, d.element = 0, 0, 0
			return false
		}
		d.visitBucket(d.m.dbs[d.db])
	}
	return true
}

// visitBucket visits the bucket at the walk's position, as far as the step allows.
func (d *Defrag) visitBucket(db *database) {
	b := db.keys.directory[db.keys.index(d.hash)]
	last := d.hash | ^uint64(0)>>b.depth
	if isFirstVisit := d.element == 0 && d.hash<<b.depth == 0; isFirstVisit {
		d.mover.Wanted = false
		container.VisitPointer(&d.mover, b)
		container.VisitSlice(&d.mover, b.slots)
		if d.mover.Wanted {
			db.keys.replaceByCopy(d.hash, b, d.m.epoch)
		}
	}
	for _, s := range b.slots {
		if s.hash < d.hash {
			continue
		}
		d.hash = s.hash
		if d.mover.Work >= defragStep {
			return
		}
		if d.visitKey(db, s) {
			d.element += container.MoveBatch
			return
		}
		if s.hash == last {
			break
		}
		d.hash, d.element = s.hash+1, 0 // skips further keys with this hash, since the position could not tell them apart
	}
	d.hash, d.element = last+1, 0
	if d.hash == 0 {
		d.db++
	}
}

// visitKey visits a key from Defrag.element on, and reports whether it has further elements. It first looks without changing
// anything, because a change may have to copy what a snapshot shares.
func (d *Defrag) visitKey(db *database, s slot) (more bool) {
	d.mover.Wanted = false
	more = s.object.relocate(&d.mover, d.element)
	if !d.mover.Wanted {
		return more
	}
	if d.element == 0 {
		db.share(s, d.m.epoch) // makes own copy the object
	}
	owned := db.own(s.hash, s.keyBytes(), d.m.epoch)
	d.mover.Moves = true
	owned.object.relocate(&d.mover, d.element)
	d.mover.Moves = false
	return more
}
