package fsm

import (
	"math"
	"slices"
)

// GroupLength returns how many of the requests of a pipeline should be sent together, as one group, and
// about how many bytes their replies have. It is at least one request. The group ends
//
//   - after the command with which the replies have limit bytes, as things are now
//   - before a command whose reply may have become long by a write of the same group
//   - before a slow read, because all clients would wait for it
//
// If a slow read comes before the first write, the group has only reads.
//
// Looking at the values costs almost nothing, because it brings into the processor's cache what the group
// needs when it is applied. But GroupLength has to wait if an entry is being applied. Without look it does
// not wait, and guesses that each value has a sixteenth of limit.
func (m *Machine) GroupLength(requests []Request, limit int, look bool) (n, replyBytes int) {
	var (
		locked  bool
		grown   bool // an earlier command may have made a value long
		longest int  // bytes of the longest earlier write
		fetched int  // requests whose keys are in the processor's cache
	)
	for i, r := range requests {
		if r.Behind != 0 {
			continue // it runs only if its reply is short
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

// hasLongReply reports whether the reply to a command line has values of keys. SET has the flag
// LongReply for its option GET.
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

// valueBytes estimates how many bytes of values the reply to a command has.
func (m *Machine) valueBytes(cmd *Command, call Call) (bytes int) {
	const few = 16 // arguments. A script may have fields among them, but many are too slow to look up in many hashes.
	selected := selection{args: call.Args, hasFields: cmd.Group == "hash" || len(call.Args) < few}
	cmd.KeysIn(call.Args, func(key []byte, _ KeyRange) {
		if s := m.lookInto(int(call.DB)).keys.get(hashOf(key), key); !s.missing() {
			if cmd.isSlowRead(call.Args) {
				bytes += s.value().memory() // it may return all of it
			} else {
				bytes += selected.bytes(s.value())
			}
		}
	})
	return bytes
}

// selection is what a command line selects of its values.
type selection struct {
	args      [][]byte
	hasFields bool  // the arguments may name fields of a hash
	entries   int64 // of each stream; 0 until there is one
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

// elementBytes returns about how much an element of a collection takes, and 0 if there is no key.
func (s *slot) elementBytes() int {
	if s.missing() {
		return 0
	}
	return s.value().memory() / max(1, elements(s.value()))
}
