package keycopy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// streamID is the id of a stream entry: its milliseconds and its sequence number.
type streamID [2]uint64

func parseID(reply any) (id streamID) {
	ms, seq, _ := strings.Cut(text(reply), "-")
	id[0], _ = strconv.ParseUint(ms, 10, 64)
	id[1], _ = strconv.ParseUint(seq, 10, 64)
	return id
}

func (id streamID) String() string { return fmt.Sprintf("%d-%d", id[0], id[1]) }

func (id streamID) compare(other streamID) int {
	return cmp.Or(cmp.Compare(id[0], other[0]), cmp.Compare(id[1], other[1]))
}

// pages iterates over the entries of a stream, or over the pending entries of a consumer group, and passes each page to
// visit. read must fetch up to count entries, beginning at the given id, and return each as an array that begins with
// its id.
func pages(count int64, read func(start string) (any, error), visit func([]any) error) error {
	for next := (streamID{}); ; {
		reply, err := read(next.String())
		if err != nil {
			return err
		}
		page := list(reply)
		if err := visit(page); err != nil || int64(len(page)) < count {
			return err
		}
		next = parseID(nth(page[len(page)-1], 0))
		next[1]++
		if next[1] == 0 {
			next[0]++
			if next[0] == 0 {
				return nil
			}
		}
	}
}

// stream reads a stream, and calls the callback add with the commands that rebuild it. It reads the consumer groups
// first, so that they never refer to an entry that is newer than the copy.
//
// XCLAIM can make only existing entries pending. An entry that is pending but deleted therefore gets a placeholder,
// which the last commands remove again.
func (r reader) stream(ctx context.Context, key string, count int64, add func([]element) error) error {
	groups, pending, err := r.streamGroups(ctx, key)
	if err != nil {
		return err
	}
	info, err := r.do(ctx, key, "XINFO", "STREAM", key)
	if err != nil {
		return err
	}
	last := text(field(info, "last-generated-id"))
	// Create the empty stream through a throwaway group, because MKSTREAM is the only way to create a stream without
	// using up an id.
	piece := []element{{verb: "XGROUP CREATE", args: []any{"-", "0", "MKSTREAM"}}, {verb: "XGROUP DESTROY", args: []any{"-"}}}
	var cleanup []element
	entries := 0
	placehold := func(id streamID) {
		piece = append(piece, element{verb: "XADD", args: []any{id.String(), "", ""}})
		if entries > 0 {
			// XDEL only the placeholder entries after the first real entry. XTRIM removes the earlier ones, which does
			// not count as a deletion.
			cleanup = append(cleanup, element{verb: "XDEL", args: []any{id.String()}})
		}
	}
	read := func(start string) (any, error) { return r.do(ctx, key, "XRANGE", key, start, last, "COUNT", count) }
	err = pages(count, read, func(page []any) error {
		for _, entry := range page {
			for id := parseID(nth(entry, 0)); len(pending) > 0 && pending[0].compare(id) <= 0; pending = pending[1:] {
				if pending[0] != id {
					placehold(pending[0])
				}
			}
			piece = append(piece, element{verb: "XADD", args: append([]any{nth(entry, 0)}, list(nth(entry, 1))...)})
			entries++
		}
		err := add(piece)
		piece = nil
		return err
	})
	if err != nil {
		return err
	}
	for _, id := range pending {
		placehold(id)
	}
	setID := element{verb: "XSETID", args: []any{last}}
	if added := field(info, "entries-added"); added != nil {
		setID.counters = []any{"ENTRIESADDED", text(added), "MAXDELETEDID", field(info, "max-deleted-entry-id")}
	}
	trim := element{verb: "XTRIM", args: []any{"MAXLEN", strconv.Itoa(entries)}}
	return add(slices.Concat(piece, []element{setID}, groups, cleanup, []element{trim}))
}

// streamGroups returns the elements that recreate a stream's consumer groups, consumers and pending entries. It also
// returns the sorted ids of the pending entries.
func (r reader) streamGroups(ctx context.Context, key string) (elements []element, pending []streamID, err error) {
	groups, err := r.do(ctx, key, "XINFO", "GROUPS", key)
	if err != nil {
		return nil, nil, err
	}
	for _, group := range list(groups) {
		name := field(group, "name")
		create := element{verb: "XGROUP CREATE", args: []any{name, field(group, "last-delivered-id")}}
		if read := field(group, "entries-read"); read != nil {
			create.counters = []any{"ENTRIESREAD", text(read)}
		}
		elements = append(elements, create)
		consumers, err := r.do(ctx, key, "XINFO", "CONSUMERS", key, name)
		if err != nil {
			return nil, nil, err
		}
		for _, consumer := range list(consumers) {
			elements = append(elements, element{verb: "XGROUP CREATECONSUMER", args: []any{name, field(consumer, "name")}})
		}
		read := func(start string) (any, error) {
			return r.do(ctx, key, "XPENDING", key, name, start, "+", pieceElements)
		}
		err = pages(pieceElements, read, func(page []any) error {
			for _, p := range page { // each pending entry is: id, consumer, idle time in ms, delivery count
				pending = append(pending, parseID(nth(p, 0)))
				elements = append(elements, element{
					verb: "XCLAIM", args: []any{name, nth(p, 1), "0", nth(p, 0), "RETRYCOUNT", text(nth(p, 3)), "FORCE", "JUSTID"},
					at: time.Now().Add(-time.Duration(number(nth(p, 2))) * time.Millisecond),
				})
			}
			return nil
		})
		if err != nil {
			return nil, nil, err
		}
	}
	slices.SortFunc(pending, streamID.compare)
	return elements, slices.Compact(pending), nil
}
