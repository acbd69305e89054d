package fsm

import (
	"iter"
	"slices"
	"strconv"

	"holdfast/fsm/internal/container"
)

type scanOptions struct {
	cursor  uint64
	pattern []byte // glob pattern of MATCH; nil matches everything
	count   int
	kind    []byte // type name of the TYPE option; nil matches every type

	noValues bool
}

// parseScan parses the cursor in args[1], and the options MATCH, COUNT and TYPE after it.
func parseScan(args [][]byte) (o scanOptions, err error) { return parseScanWith(args, "TYPE") }

// parseScanWith is like parseScan, but its last parameter names the one option that the command accepts besides MATCH
// and COUNT: "TYPE", "NOVALUES", or "" for none.
func parseScanWith(args [][]byte, own string) (o scanOptions, err error) {
	o.count = 10
	o.cursor, err = cursorArg(args[1])
	if err != nil {
		return o, err
	}
	for i := 2; i < len(args); i += 2 {
		if is(args[i], "NOVALUES") && own == "NOVALUES" {
			o.noValues = true
			i--
			continue
		}
		if i+1 == len(args) {
			return o, ErrSyntax
		}
		switch {
		case is(args[i], "MATCH"):
			o.pattern = args[i+1]
		case is(args[i], "TYPE") && own == "TYPE":
			o.kind = args[i+1]
		case is(args[i], "COUNT"):
			n, err := intArg(args[i+1])
			if err != nil {
				return o, err
			}
			if n < 1 {
				return o, ErrSyntax
			}
			o.count = int(min(n, 1<<40))
		default:
			return o, ErrSyntax
		}
	}
	return o, nil
}

// cursorArg parses a scan cursor as C's strtoul does: an empty argument is 0, and -1 is the largest uint64.
func cursorArg(arg []byte) (uint64, error) {
	if len(arg) == 0 {
		return 0, nil
	}
	digits := arg
	if arg[0] == '-' || arg[0] == '+' {
		digits = arg[1:]
	}
	n, err := strconv.ParseUint(string(digits), 10, 64)
	if err != nil {
		return 0, NewError("ERR", "invalid cursor")
	}
	if arg[0] == '-' {
		n = -n
	}
	return n, nil
}

// cursorBits is the width of a scan cursor, which consists of the leading bits of the hash of the next key or element.
// Some clients parse cursors as float64, so a cursor must fit in 53 bits.
const cursorBits = 48

// scanVersion is the Command.OptionsVersion of SCAN.
func scanVersion(args [][]byte) Version {
	if hasReaderAt(args, 2) {
		return VersionConfinement
	}
	return 0
}

func scanCommand(tx *Tx, args [][]byte) (Reply, error) {
	user := tx.listsFor(args)
	// A read changes nothing, so it may have the option AS even at a node that has yet to apply the version's rise.
	if hasReaderAt(args, 2) && (tx.readOnly || tx.since(VersionConfinement)) {
		if tx.user == nil { // the option must not widen the permissions of a request in the log
			user = tx.m.userNamed(string(args[3]))
		}
		args = slices.Concat(args[:2], args[4:])
	}
	o, err := parseScan(args)
	if err != nil {
		return nil, err
	}
	var found Builder
	count := 0
	next := tx.scanFor(user, o.cursor, o.count, func(s *slot) {
		if o.kind != nil && !is(o.kind, s.value().kind()) || o.pattern != nil && !tx.match(o.pattern, s.keyBytes()) {
			return
		}
		count++
		found.BulkString(s.key())
	})
	return scanReply(next, count, found.Reply()), nil
}

func keysCommand(tx *Tx, args [][]byte) (Reply, error) {
	var found Builder
	count := 0
	user := tx.listsFor(args)
	for cursor, begun := uint64(0), false; cursor != 0 || !begun; begun = true {
		cursor = tx.scanFor(user, cursor, tx.size(), func(s *slot) {
			if tx.match(args[1], s.keyBytes()) {
				count++
				found.BulkString(s.key())
			}
		})
	}
	var reply Builder
	reply.Array(count)
	reply.Append(found.Reply())
	return reply.Reply(), nil
}

// scan implements one step of SCAN. It covers at least count keys in the order of their hashes, unless it reaches the
// end, and calls visit for those that have not expired. It starts at cursor (0 for the beginning) and returns the
// cursor for the next call (0 at the end). Cursors are valid on every node, and every key that exists from the first
// call to the last is visited.
func (tx *Tx) scan(cursor uint64, count int, visit func(*slot)) (next uint64) {
	if cursor >= 1<<cursorBits {
		return 0
	}
	tx.visits(min(count, tx.size()))
	visited, last := 0, uint64(0)
	tx.m.dbs[tx.db].keys.walk(cursor<<(64-cursorBits), func(s *slot) bool {
		position := s.hash >> (64 - cursorBits)
		if visited >= count && position != last {
			next = position
			return false
		}
		if tx.alive(tx.db, s) {
			visit(s)
		}
		visited++
		last = position
		return true
	})
	return next
}

// scanFor is like scan, but visits only the keys of a confined user, unless that is nil. A step then covers a range of
// hashes that holds count keys on average, because the cursor of scan would reveal the hash of somebody else's key.
func (tx *Tx) scanFor(user *User, cursor uint64, count int, visit func(*slot)) (next uint64) {
	const end = 1 << cursorBits
	if user == nil || cursor >= end {
		return tx.scan(cursor, count, visit)
	}
	size := max(tx.size(), 1)
	next = cursor + (end/uint64(size)+1)*uint64(min(max(count, 1), size))
	tx.m.dbs[tx.db].keys.walk(cursor<<(64-cursorBits), func(s *slot) bool {
		if s.hash>>(64-cursorBits) >= next {
			return false
		}
		tx.visits(1)
		if user.seesKeyIn(tx.db, s.keyBytes()) && tx.alive(tx.db, s) {
			visit(s)
		}
		return true
	})
	if next >= end {
		return 0
	}
	return next
}

// hashed is an item of a tree that is ordered primarily by a 64-bit hash, which lets scanTree use the hash as a cursor.
type hashed[T any] interface {
	container.Ordered[T]
	hashOf() uint64
}

// scanTree implements one step of HSCAN, SSCAN or ZSCAN on a tree: it visits at least count items, unless it reaches
// the end. Cursors are like those of Tx.scan.
func scanTree[T hashed[T]](t *container.Tree[T], cursor uint64, count int, visit func(T)) (next uint64) {
	from := func(least uint64) iter.Seq[T] {
		return t.From(t.Search(func(item T) bool { return item.hashOf() < least }))
	}
	return scanItems(from, cursor, count, visit)
}

// scanItems is scanTree for any ordered items. from iterates over those that have at least the given hash.
func scanItems[T hashed[T]](from func(least uint64) iter.Seq[T], cursor uint64, count int, visit func(T)) (next uint64) {
	if cursor >= 1<<cursorBits {
		return 0
	}
	visited, last := 0, uint64(0)
	for item := range from(cursor << (64 - cursorBits)) {
		position := item.hashOf() >> (64 - cursorBits)
		if visited >= count && position != last {
			return position
		}
		visit(item)
		visited++
		last = position
	}
	return 0
}

// scanReply builds the reply to SCAN or a similar command from the next cursor, the number of elements found, and those
// elements, which are already encoded but have no array header.
func scanReply(next uint64, count int, found Reply) Reply {
	var b Builder
	b.Array(2)
	b.BulkString(strconv.FormatUint(next, 10))
	b.Array(count)
	b.Append(found)
	return b.Reply()
}
