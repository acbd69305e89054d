package fsm

import (
	"math"
	"slices"
)

// GroupLength returns how many of a pipeline's first requests should be submitted together as one group, and the
// estimated bytes of their replies. The group has at least one request, and ends
//
//   - after the command with which the replies reach limit bytes, estimated from the current state,
//   - before a command whose reply an earlier write of the same group may have made long, or
//   - before a slow read, because in the log it would hold up all clients.
//
// If a slow read comes before the first write, the group consists of the leading reads.
//
// If look is set, GroupLength inspects the stored values. That costs almost nothing, because it loads into the CPU
// cache what applying the group needs anyway, but GroupLength then blocks while an entry is being applied. If look is
// not set, it never blocks, and assumes that each value takes limit/16 bytes.
func (m *Machine) GroupLength(requests []Request, limit int, look bool) (n, replyBytes int) {
	var (
		locked  bool
		grown   bool // an earlier command of the group may have made a value long
		longest int  // argument bytes of the longest write so far
		fetched int  // number of requests whose keys have been prefetched into the CPU cache
	)
	for i, r := range requests {
		if r.Behind != 0 {
			continue // a request in a chain needs no estimate of its reply, because the keyspace defers it unless the reply is short
		}
		for _, call := range r.Calls {
			cmd, err := Lookup(call.Args)
			if err != nil {
				continue
			}
			if r.Read && cmd.isSlowRead(call.Args) {
				return max(i, leadingReads(requests)), replyBytes
			}
			if cmd.hasLongReply(call.Args) || r.Multi && cmd.isSlowRead(call.Args) {
				if grown && i > 0 {
					return i, replyBytes
				}
				if look && !locked {
					m.mu.RLock()
					defer m.mu.RUnlock()
					locked = true
				}
				if look && i >= fetched {
					m.prefetchGroup(requests[i:])
					fetched = i + prefetchCalls
				}
				replyBytes += longest
				if look {
					replyBytes += m.valueBytes(cmd, call)
				} else {
					replyBytes += limit / 16
				}
			}
			grown = grown || cmd.Flags&LongValue != 0
			if !r.Read {
				longest = max(longest, lineBytes(call.Args))
			}
		}
		if replyBytes >= limit {
			return i + 1, replyBytes
		}
	}
	return len(requests), replyBytes
}

func leadingReads(requests []Request) int {
	if n := slices.IndexFunc(requests, func(r Request) bool { return !r.Read }); n >= 0 {
		return n
	}
	return len(requests)
}

// IsSlowRead reports whether a command line only reads, and may take long.
func IsSlowRead(args [][]byte) bool {
	cmd, err := Lookup(args)
	return err == nil && cmd.isSlowRead(args)
}

func (c *Command) isSlowRead(args [][]byte) bool { return c.Flags&Fast == 0 && !c.Writes(args) }

// hasLongReply reports whether the reply to a command line contains stored values. SET has the flag LongReply, but
// counts only with its option GET.
func (c *Command) hasLongReply(args [][]byte) bool {
	return c.Flags&LongReply != 0 &&
		(c.Name != "SET" || slices.ContainsFunc(args[min(3, len(args)):], func(arg []byte) bool { return is(arg, "GET") }))
}

func lineBytes(args [][]byte) (bytes int) {
	for _, arg := range args {
		bytes += len(arg)
	}
	return bytes
}

// valueBytes estimates how many bytes of stored values the reply to a call would contain.
func (m *Machine) valueBytes(cmd *Command, call Call) (bytes int) {
	// To estimate the reply of a command such as a script, its arguments are looked up as hash fields, but only if it
	// has fewer arguments than this. With more, the lookups would be too slow.
	const few = 16
	selected := selection{args: call.Args, hasFields: cmd.Group == "hash" || len(call.Args) < few}
	cmd.KeysIn(call.Args, func(key []byte, _ KeyRange) {
		if s := m.lookInto(int(call.DB)).keys.get(hashOf(key), key); !s.missing() {
			if cmd.isSlowRead(call.Args) {
				bytes += s.value().memory() // a slow read may return the whole value
			} else {
				bytes += selected.bytes(s.value())
			}
		}
	})
	return bytes
}

// selection describes which parts of its keys' values a command line returns, for estimating the length of its reply.
type selection struct {
	args      [][]byte
	hasFields bool  // the arguments may name fields of a hash
	entries   int64 // how many entries of each stream the command may return; 0 until the first stream is met
}

// bytes estimates how many bytes of a value a command line selects: a whole string, the fields of
// a hash that it names, or as many elements as its last argument says, as in LPOP key 10.
func (s *selection) bytes(v value) (bytes int) {
	args := s.args
	switch v := v.(type) {
	case short, *str:
		b, _ := bytesOf(v)
		return len(b)
	case *hash:
		if !s.hasFields {
			return 0
		}
		for _, name := range args[min(2, len(args)):] {
			f, _ := v.get(name)
			bytes += len(f.value)
		}
		return bytes
	}
	count, _ := ParseInt(args[len(args)-1])
	if _, ok := v.(*stream); ok {
		if s.entries == 0 {
			s.entries = streamCount(args)
		}
		count = s.entries
	}
	return v.memory() / max(1, elements(v)) * min(elements(v), max(1, int(count)))
}

// streamCount returns how many entries of a stream XREADGROUP, XCLAIM or XAUTOCLAIM may return.
func streamCount(args [][]byte) int64 {
	for i, arg := range args[:len(args)-1] {
		if n, ok := ParseInt(args[i+1]); is(arg, "COUNT") && ok && n > 0 {
			return n
		}
	}
	if is(args[0], "XREADGROUP") {
		return math.MaxInt64
	}
	return max(100, int64(len(args)))
}

// elements returns how many elements a collection has.
func elements(v value) int {
	switch v := v.(type) {
	case *list:
		return v.n
	case *set:
		return v.n
	case *zset:
		return v.len()
	case *hash:
		return v.len()
	case *stream:
		return v.n
	}
	return 0
}

// elementBytes returns the average memory of an element of the slot's collection, or 0 if the slot is empty.
func (s *slot) elementBytes() int {
	if s.missing() {
		return 0
	}
	return s.value().memory() / max(1, elements(s.value()))
}
