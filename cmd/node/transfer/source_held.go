package transfer

import "io"

// heldItems is the Source for the items that an import has postponed, if their own source can be read only once.
type heldItems struct {
	items []Item
	next  int
}

func (h *heldItems) add(item Item) { h.items = append(h.items, item) }

func (h *heldItems) Next() (Item, error) {
	if h.next == len(h.items) {
		return Item{}, io.EOF
	}
	h.next++
	return h.items[h.next-1], nil
}

func (h *heldItems) Progress() (done, total int64) { return int64(h.next), int64(len(h.items)) }

func (h *heldItems) Close() error { return nil }
