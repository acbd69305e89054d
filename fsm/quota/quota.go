// Package quota divides a pool of memory that clients can hold indefinitely, such as the memory of blocked commands,
// among its holders. A holder's total may not exceed what remains free in the pool, so no holder gets more than half of
// the pool, even if it comes first.
package quota

// Table counts the bytes of each holder. The zero value is empty. It is not safe for concurrent use.
type Table[Holder comparable] struct {
	total int64
	of    map[Holder]int64
}

// Total returns the bytes of all holders.
func (t *Table[Holder]) Total() int64 { return t.total }

// Of returns the bytes of one holder.
func (t *Table[Holder]) Of(h Holder) int64 { return t.of[h] }

// Fits reports whether h may take the given number of additional bytes from a pool of the given size.
func (t *Table[Holder]) Fits(h Holder, bytes, pool int64) bool {
	return t.of[h]+bytes <= pool-t.total-bytes
}

// Add charges bytes to h, or credits them if they are negative.
func (t *Table[Holder]) Add(h Holder, bytes int64) {
	if t.of == nil {
		t.of = map[Holder]int64{}
	}
	t.total += bytes
	t.of[h] += bytes
	if t.of[h] == 0 {
		delete(t.of, h)
	}
}
