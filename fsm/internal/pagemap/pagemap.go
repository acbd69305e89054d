// Package pagemap records how full the pages of Go's heap are, and chooses the allocations that should move so that pages
// become free. It never follows an address, so an outdated one costs only a needless copy.
package pagemap

import "iter"

const (
	pageBytes   = 8 << 10  // the runtime's page, which belongs to one span
	maxSmall    = 32 << 10 // a larger allocation has pages of its own
	regionPages = 512

	// Copies fill the holes of spans of their size, so those spans cannot all be emptied unless they are mostly holes. All
	// pages that hold less than alwaysBytes are chosen, none that holds sparseBytes, and a falling share of those in between.
	alwaysBytes = pageBytes / 3
	sparseBytes = pageBytes * 3 / 4
)

// Map has the bytes in use on each page that it was told of.
type Map struct {
	regions map[uintptr]*[regionPages]uint16
	seed    uint64
}

// New returns an empty Map. The seed varies which of the half-full pages are chosen.
func New(seed uint64) *Map { return &Map{regions: map[uintptr]*[regionPages]uint16{}, seed: seed} }

// pagesOf iterates over the numbers of the pages that a small allocation covers, each with its bytes on that page.
func pagesOf(address uintptr, bytes int) iter.Seq2[uintptr, int] {
	return func(yield func(uintptr, int) bool) {
		for left := bytes; left > 0 && bytes <= maxSmall; {
			n := min(left, pageBytes-int(address%pageBytes))
			if !yield(address/pageBytes, n) {
				return
			}
			address, left = address+uintptr(n), left-n
		}
	}
}

// Add records an allocation.
func (m *Map) Add(address uintptr, bytes int) {
	for page, n := range pagesOf(address, bytes) {
		region := m.regions[page/regionPages]
		if region == nil {
			region = new([regionPages]uint16)
			m.regions[page/regionPages] = region
		}
		used := &region[page%regionPages]
		*used = min(*used+uint16(n), pageBytes)
	}
}

// Wasted returns the unused bytes of the sparse pages.
func (m *Map) Wasted() (bytes int64) {
	for _, region := range m.regions {
		for _, used := range region {
			if 0 < used && used < sparseBytes {
				bytes += int64(pageBytes - used)
			}
		}
	}
	return bytes
}

// ShouldMove reports whether an allocation lies on a page that was chosen to be emptied.
func (m *Map) ShouldMove(address uintptr, bytes int) bool {
	for page := range pagesOf(address, bytes) {
		if region := m.regions[page/regionPages]; region != nil && m.isChosen(page, region[page%regionPages]) {
			return true
		}
	}
	return false
}

func (m *Map) isChosen(page uintptr, used uint16) bool {
	const neighbors = 16 // pages that share their luck, because a span may have several
	luck := (uint64(page/neighbors) ^ m.seed) * 0x9e3779b97f4a7c15 >> 32
	return used > 0 && uint64(used) < alwaysBytes+luck%(sparseBytes-alwaysBytes)
}
