package fsm

import "holdfast/fsm/internal/container"

// prefetchHint names the part of a list that a command reads, so that it can be prefetched. It is a column of the
// command table.
type prefetchHint uint8

const (
	listHead prefetchHint = iota + 1 // prefetch the list's whole first chunk
	listTail                         // prefetch the list's whole last chunk; RPUSH only appends to it, and so has no hint
)

// prefetchHintOf returns the hint of the named command. Unlike Lookup, it allocates no error for an unknown name.
func prefetchHintOf(name []byte) prefetchHint {
	if cmd := findCommand(name); cmd != nil {
		return cmd.prefetch
	}
	return 0
}

// prefetchListEnds is the step of Machine.prefetch that loads a list's first or last chunk into the CPU cache, for
// commands with a prefetchHint.
func prefetchListEnds(keys []prefetched) (sum uint64) {
	var memory [prefetchCalls]*chunk
	ends := memory[:0]
	var name []byte // the command whose prefetchHint was last looked up, cached because pipelines often repeat a command
	var hint prefetchHint
	for _, key := range keys {
		l, ok := key.object.value().(*list)
		if !ok || len(l.chunks) == 0 {
			continue
		}
		if next := key.args[0]; string(next) != string(name) {
			name, hint = next, prefetchHintOf(next)
		}
		switch hint {
		case listHead:
			ends = append(ends, l.chunks[0])
		case listTail:
			ends = append(ends, l.chunks[len(l.chunks)-1])
		}
		sum += prefetchOwner(l.owner)
	}
	for _, c := range ends {
		sum += uint64(c.Len())
	}
	for _, c := range ends {
		for at := 0; at < min(len(c.Bytes()), chunkBytes); at += cacheLine {
			sum += uint64(c.Bytes()[at])
		}
	}
	return sum
}

// prefetchMembers is the step of Machine.prefetch that loads members of large sets into the CPU cache. It assumes that
// the argument after the key is a member, and descends the trees of all searches together, level by level.
func prefetchMembers(keys []prefetched) (sum uint64) {
	var memory [prefetchCalls]memberSearch
	searches := memory[:0]
	for _, key := range keys {
		s, ok := key.object.value().(*set)
		if args := key.args; ok && s.form == treeForm && s.tree.Root() != nil && len(args) > 2 && len(args[2]) <= prefetchBytes {
			searches = append(searches, s.search(hashOf(args[2])))
			sum += prefetchOwner(s.tree.Owner())
		}
	}
	for len(searches) > 0 {
		for _, s := range searches {
			sum += uint64(len(s.node.Items()))
		}
		for _, s := range searches {
			// The member's estimated position in the tree node is often a little off, so also load the items on both
			// sides of that position into the CPU cache.
			items, at := s.node.Items(), s.guess()
			sum += items[max(at-3, 0)].hash + items[min(at, len(items)-1)].hash + items[min(at+3, len(items)-1)].hash
			if children := s.node.Children(); children != nil && children[at] != nil {
				sum++
			}
		}
		open := searches[:0]
		for _, s := range searches {
			if found := s.step(); found != nil && len(found.s) > 0 {
				sum += uint64(found.s[0])
			}
			if s.node != nil {
				open = append(open, s)
			}
		}
		searches = open
	}
	return sum
}

// prefetchOwner loads a container.Owner into the CPU cache, because every change of its list or tree consults it.
func prefetchOwner(o *container.Owner) uint64 {
	if o.Recording() {
		return 1
	}
	return 0
}
