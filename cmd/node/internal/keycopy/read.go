package keycopy

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"
)

const (
	pieceBytes    = 512 << 10 // approximate size of one piece of a large value; half of the lowest allowed proto-max-bulk-len
	pieceElements = 1000
	groupBytes    = 2 << 20 // approximate limit on the small values that are held in memory at once
)

// value holds what has been read about a key so far: its type, size, deadline and content.
type value struct {
	kind         string // type as TYPE reports it; "none" if the key does not exist
	length, size int64  // number of elements (bytes for a string), and estimated size in bytes

	deadline time.Time     // expiry time on this machine's clock; zero means never
	exact    bool          // the deadline is an absolute time from a file, and gets no clock correction
	slack    time.Duration // time that the read took; the true deadline may be earlier by this much
	dump     []byte        // payload for RESTORE; if nil, the content is in elements
	elements []element
	record   []byte // the session's index record in a backup: see Value.Record

	temporary string // name of the temporary key under which the value is being built at the target
}

// element is one part of a value, such as a hash field, in the form of the command that adds it.
type element struct {
	verb     string
	args     []any     // arguments after the key, each a string or []byte
	at       time.Time // the field's deadline (HPEXPIRE), or the time of the last delivery (XCLAIM)
	counters []any     // counters of a stream or group, such as ENTRIESREAD n; sent only to Redis 7 and later
}

// size returns the total length of the element's arguments in bytes.
func (e element) size() (n int) {
	for _, arg := range e.args {
		n += lengthOf(arg)
	}
	return n
}

// kinds holds, for each supported type, the commands that read and write it. Any other type, such as a module's, is
// called foreign.
var kinds = map[string]struct {
	length string
	whole  command // command that reads the entire value; the key is inserted as its first argument
	scan   string
	verb   string
	stride int
}{
	"string": {"STRLEN", command{"GET"}, "", "SET", 1},
	"list":   {"LLEN", command{"LRANGE", 0, -1}, "", "RPUSH", 1},
	"set":    {"SCARD", command{"SMEMBERS"}, "SSCAN", "SADD", 1},
	"hash":   {"HLEN", command{"HGETALL"}, "HSCAN", "HSET", 2},
	"zset":   {"ZCARD", command{"ZRANGE", 0, -1, "WITHSCORES"}, "ZSCAN", "ZADD", 2},
	"stream": {length: "XLEN"},
}

func (v *value) exists() bool  { return v.kind != "none" }
func (v *value) foreign() bool { return v.exists() && kinds[v.kind].length == "" }

// isRead reports whether the whole content of the value is in memory.
func (v *value) isRead() bool { return v.exists() && (v.dump != nil || v.elements != nil) }

// large reports whether reading the value in one command would stall a server, so that it has to be copied in pieces.
func (v *value) large() bool {
	return !v.foreign() && (v.size > pieceBytes || v.kind != "string" && v.length > 4*pieceElements)
}

// reader reads values from one database of the source or target.
type reader struct {
	*side
	db       int
	throttle func(context.Context, int) error
}

// deadlineOf returns the command that reads a key's deadline: PEXPIRETIME if the server's clock is known, and otherwise
// PTTL.
func (r reader) deadlineOf(key string) command {
	return command{r.clockOf(key).either("PEXPIRETIME", "PTTL"), key}
}

// withDeadline returns a call that runs the given read command and then reads the key's deadline.
func (r reader) withDeadline(key string, read command) *call {
	c := newCall(key, read, r.deadlineOf(key))
	c.noTransaction = r.tracked
	return c
}

// setDeadline stores an item's deadline, given the reply to PEXPIRETIME or PTTL and the time at which that command was
// sent. If the reply shows that the key does not exist, it marks the item as absent.
func (r reader) setDeadline(it *item, reply any, asked time.Time) {
	it.deadline, it.slack = r.clockOf(it.key).read(number(reply)), time.Since(asked)
	if number(reply) == -2 {
		it.kind = "none"
	}
}

func (r reader) types(ctx context.Context, items []*item) error {
	return r.ask(ctx, r.db, undecided(items), func(it *item) *call { return newCall(it.key, command{"TYPE", it.key}) },
		func(it *item, replies []any) { it.kind = text(replies[0]) })
}

// survey reads the type, length and estimated size of each item.
func (r reader) survey(ctx context.Context, items []*item) error {
	err := r.types(ctx, items)
	if err != nil {
		return err
	}
	// A refused size query is ignored and leaves a rough estimate. If the key itself is denied, reading its value
	// reports that later.
	err = r.try(ctx, r.db, where(items, func(it *item) bool { return it.exists() && !it.foreign() }),
		func(it *item) *call { return newCall(it.key, command{kinds[it.kind].length, it.key}) },
		func(it *item, c *call) {
			it.length = number(c.replies[0])
			it.size = it.length
		})
	if err != nil {
		return err
	}
	return r.try(ctx, r.db, where(items, func(it *item) bool { return it.exists() && it.kind != "string" }),
		func(it *item) *call { return newCall(it.key, command{"MEMORY", "USAGE", it.key}) },
		func(it *item, c *call) {
			it.size = number(c.replies[0])
			if c.refusal != nil {
				it.size = 256 * it.length
			}
		})
}

// groups splits the items that exist and are not large into groups of about groupBytes, each of which is held in memory
// at once.
func groups(items []*item) (all [][]*item) {
	size := int64(groupBytes)
	for _, it := range where(items, func(it *item) bool { return it.exists() && !it.large() }) {
		if size >= groupBytes {
			all = append(all, nil)
			size = 0
		}
		all[len(all)-1] = append(all[len(all)-1], it)
		size += it.size
	}
	return all
}

// dumps reads each item's DUMP payload and deadline. If the server refuses an item, dumps calls refused with the error.
func (r reader) dumps(ctx context.Context, items []*item, refused func(*item, error)) error {
	asked := time.Now()
	return r.try(ctx, r.db, items,
		func(it *item) *call { return r.withDeadline(it.key, command{"DUMP", it.key}) },
		func(it *item, c *call) {
			if c.refusal != nil {
				refused(it, r.asKeyError(c.refusal))
				return
			}
			it.dump, _ = c.replies[0].([]byte)
			if len(it.dump) == 0 {
				it.kind = "none"
			} else {
				r.setDeadline(it, c.replies[1], asked)
			}
		})
}

// whole reads the complete value and the deadline of each item in one call. The items must be neither streams nor of
// foreign (module) types.
func (r reader) whole(ctx context.Context, items []*item) error {
	asked, changed := time.Now(), false
	err := r.try(ctx, r.db, items,
		func(it *item) *call {
			return r.withDeadline(it.key, slices.Insert(slices.Clone(kinds[it.kind].whole), 1, any(it.key)))
		},
		func(it *item, c *call) {
			switch {
			case refusedWith(c.refusal, "WRONGTYPE"):
				changed = true
			case c.refusal != nil:
				it.fail(r.asKeyError(c.refusal))
			default:
				it.elements = elementsOf(it.kind, c.replies[0])
				r.setDeadline(it, c.replies[1], asked)
				if len(it.elements) == 0 {
					it.kind = "none"
				}
			}
		})
	if err != nil {
		return err
	}
	if changed {
		return errChanged
	}
	return r.innerDeadlines(ctx, items)
}

func elementsOf(kind string, reply any) (elements []element) {
	if content, ok := reply.([]byte); ok {
		for verb := "SET"; verb == "SET" || len(content) > 0; verb = "APPEND" {
			n := min(len(content), pieceBytes)
			elements = append(elements, element{verb: verb, args: []any{content[:n]}})
			content = content[n:]
		}
		return elements
	}
	k := kinds[kind]
	for rest := list(reply); len(rest) >= k.stride; rest = rest[k.stride:] {
		args := rest[:k.stride:k.stride]
		if kind == "zset" {
			args[0], args[1] = score(text(args[1])), args[0]
		}
		elements = append(elements, element{verb: k.verb, args: args})
	}
	return elements
}

// score normalizes the text of a sorted-set score, which server versions print differently.
func score(printed string) string {
	switch f, err := strconv.ParseFloat(printed, 64); {
	case err != nil || math.IsInf(f, 0):
		return printed
	case f == 0: // normalize -0, which only some encodings of a sorted set preserve
		return "0"
	default:
		return strconv.FormatFloat(f, 'g', -1, 64)
	}
}

// innerDeadlines handles the deadlines of the items' elements.
func (r reader) innerDeadlines(ctx context.Context, items []*item) error {
	if err := r.refuseMemberDeadlines(ctx, items); err != nil {
		return err
	}
	return r.fieldDeadlines(ctx, items)
}

// fieldDeadlines reads the deadlines of the hash fields in each item's elements, and appends an HPEXPIRE element for
// each field that has one.
func (r reader) fieldDeadlines(ctx context.Context, items []*item) error {
	return r.try(ctx, r.db, where(items, func(it *item) bool { return it.kind == "hash" && len(it.elements) > 0 && !r.noFieldTTLs }),
		func(it *item) *call {
			ask := command{r.clockOf(it.key).either("HPEXPIRETIME", "HPTTL"), it.key, "FIELDS", len(it.elements)}
			for _, e := range it.elements {
				ask = append(ask, e.args[0])
			}
			return newCall(it.key, ask)
		},
		func(it *item, c *call) {
			if refusedWith(c.refusal, "ERR unknown command") {
				r.noFieldTTLs = true
			} else if c.refusal != nil {
				it.fail(r.asKeyError(c.refusal))
			}
			for i, e := range it.elements {
				if ttl, ok := nth(c.replies[0], i).(int64); ok && ttl != -1 {
					// The reply -2 means that the field has expired since it was read, and becomes a deadline that has
					// already passed.
					at := r.clockOf(it.key).read(max(ttl, 0))
					it.elements = append(it.elements, element{verb: "HPEXPIRE", args: e.args[:1], at: at})
				}
			}
		})
}

// do runs one command on a key and returns its reply. It returns errChanged if the reply shows that the key was
// replaced or deleted.
func (r reader) do(ctx context.Context, key string, args ...any) (any, error) {
	c := newCall(key, args)
	switch err := r.run(ctx, r.db, c); {
	case err != nil:
		return nil, err
	case refusedWith(c.refusal, "WRONGTYPE"), refusedWith(c.refusal, "NOGROUP"), refusedWith(c.refusal, "ERR no such key"):
		return nil, errChanged
	case c.refusal != nil:
		return nil, r.asKeyError(c.refusal)
	}
	return c.replies[0], nil
}

// sink receives a value's elements piece by piece. restart discards everything received so far.
type sink interface {
	add(ctx context.Context, elements []element) error
	restart()
}

// pieces reads a large value into a sink piece by piece, and then reads its deadline. reader.survey must have run on
// the item. If a set, hash, sorted set or stream changes meanwhile, the sink gets at least the elements that existed
// throughout. Strings and lists are always read as of a single moment, because their parts are identified only by
// position.
func (r reader) pieces(ctx context.Context, it *item, to sink) (err error) {
	count := min(max(pieceBytes*it.length/max(it.size, 1), 1), pieceElements)
	add := func(elements []element) error {
		if err := r.throttle(ctx, 1); err != nil || len(elements) == 0 {
			return err
		}
		return to.add(ctx, elements)
	}
	switch it.kind {
	case "string":
		return r.atOnce(ctx, it, add)
	case "list":
		if steady, err := r.listPieces(ctx, it, count, add); err != nil || steady {
			return err
		}
		to.restart()
		return r.atOnce(ctx, it, add)
	case "stream":
		err = r.stream(ctx, it.key, count, add)
	default:
		err = r.scanPieces(ctx, it, count, add)
	}
	if err == nil {
		_, err = r.finish(ctx, it)
	}
	return err
}

// finish reads the item's deadline after its last piece, and checks that its type is unchanged. steady reports that
// this final read ran in a successful transaction, which proves that no key watched on the connection has changed.
func (r reader) finish(ctx context.Context, it *item) (steady bool, err error) {
	if err := r.syncClocks(ctx); err != nil {
		return false, err
	}
	asked, end := time.Now(), newCall(it.key, command{"TYPE", it.key}, r.deadlineOf(it.key))
	switch err := r.run(ctx, r.db, end); {
	case err != nil || end.refusal == errAborted:
		return false, err
	case end.refusal != nil:
		return false, r.asKeyError(end.refusal)
	case text(end.replies[0]) != it.kind:
		return false, errChanged
	}
	r.setDeadline(it, end.replies[1], asked)
	return end.atomic, nil
}

func (r reader) atOnce(ctx context.Context, it *item, add func([]element) error) error {
	if err := r.whole(ctx, []*item{it}); err != nil || it.outcome != "" {
		return err
	}
	elements := it.elements
	it.elements = nil
	return add(elements)
}

// listPieces reads a list in ranges of count elements under WATCH, and reports whether the list stayed unchanged
// throughout.
func (r reader) listPieces(ctx context.Context, it *item, count int64, add func([]element) error) (steady bool, err error) {
	watch := newCall(it.key, command{"WATCH", it.key})
	if err := r.run(ctx, r.db, watch); err != nil || watch.refusal != nil {
		return false, err
	}
	for start := int64(0); ; start += count {
		reply, err := r.do(ctx, it.key, "LRANGE", it.key, start, start+count-1)
		if err == nil {
			err = add(elementsOf("list", reply))
		}
		if err != nil {
			r.close() // reconnect, because the leftover WATCH would abort another key's transaction
			return false, err
		}
		short := int64(len(list(reply))) < count
		if short || start > it.length {
			// Stop at the end of the list, or beyond the length that reader.survey has read, which means that the list
			// has grown.
			steady, err := r.finish(ctx, it)
			if errors.As(err, new(keyError)) {
				// The server has refused the transaction that checks the WATCH, as a cluster does while it is not the
				// authoritative side of a migration. Report the list as changed, so that the caller reads all of it in
				// one call.
				return false, nil
			}
			return steady && short, err
		}
	}
}

func (r reader) scanPieces(ctx context.Context, it *item, count int64, add func([]element) error) error {
	for cursor := "0"; ; {
		reply, err := r.do(ctx, it.key, kinds[it.kind].scan, it.key, cursor, "COUNT", count)
		if err != nil {
			return err
		}
		it.elements = elementsOf(it.kind, nth(reply, 1))
		if err := r.innerDeadlines(ctx, []*item{it}); err != nil || it.outcome != "" {
			return err
		}
		elements := it.elements
		it.elements = nil
		if err := add(elements); err != nil {
			return err
		}
		cursor = text(nth(reply, 0))
		switch cursor {
		case "0":
			return nil
		case "":
			return r.asKeyError(fmt.Errorf("the reply to %s has no cursor", kinds[it.kind].scan))
		}
	}
}
