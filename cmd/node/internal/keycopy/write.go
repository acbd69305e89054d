package keycopy

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/fsm"
	"holdfast/internal/hashslot"
)

const (
	temporaryTag = fsm.ImportTag // part of the name of every temporary key
	// temporaryTTL makes a temporary key expire if the copier dies. It is renewed with each piece of the value.
	temporaryTTL = 10 * time.Minute
)

// writer writes values to the target. A value that takes several commands is staged: it is built under a temporary key
// and then renamed, so that clients never see a part of it. If the target has policies, every value is staged, because
// the target then checks its history for an end of the session, and because a dropped RENAME can be detected by the
// temporary key that it leaves behind.
type writer struct {
	*side
	prefix  string
	replace bool

	longest int // longest argument that the target accepts, in bytes; 0 until first needed
	// tagAsSuffix means that the target's ACL denies keys that begin with temporaryTag, so temporary names begin with
	// the real key's name instead.
	tagAsSuffix bool
	leftovers   map[string]bool // temporary keys that may still exist at the target, for sweep to delete
}

// store writes items whose values have been read completely, and sets their outcomes. If the target refuses a value,
// store calls refused with the error.
func (w *writer) store(ctx context.Context, db int, items []*item, refused func(*item, error)) error {
	for _, it := range items {
		err := w.checkLengths(ctx, it.dump, it.elements)
		if errors.As(err, new(keyError)) {
			refused(it, err)
		} else if err != nil {
			return err
		}
	}
	items = where(items, (*item).isRead)
	direct := func(it *item) bool {
		return !w.policies && (it.dump != nil || it.kind == "string" && len(it.elements) == 1)
	}
	staged := where(items, func(it *item) bool { return !direct(it) })
	err := w.try(ctx, db, where(items, direct), w.put, func(it *item, c *call) {
		switch {
		case refusedWith(c.refusal, "BUSYKEY"), refusedWith(c.refusal, "WRONGTYPE"):
			it.outcome = Present
		case c.refusal != nil:
			refused(it, w.asKeyError(c.refusal))
		case w.hasWritten(it, c):
			it.outcome = Copied
		default:
			it.outcome = Present
		}
	})
	if err != nil {
		return err
	}
	again := false
	var filled []*item
	var denial error
	err = w.try(ctx, db, staged, func(it *item) *call {
		if it.dump != nil {
			return w.fill(it, func(key string) []command { return []command{{"RESTORE", key, 0, it.dump}} })
		}
		return w.fill(it, func(key string) []command { return w.commands(key, it.elements) })
	}, func(it *item, c *call) {
		switch {
		case c.refusal == nil:
			filled = append(filled, it)
		case w.retryWithSuffix(it, c.refusal):
			again = true
		case w.deniesStaging(it, c.refusal):
			denial = c.refusal
		default:
			refused(it, w.asKeyError(c.refusal))
		}
	})
	if err == nil && denial != nil {
		return w.final(needsStaging, denial)
	}
	if err == nil {
		err = w.commit(ctx, db, filled)
	}
	if err == nil && again {
		return errChanged
	}
	return err
}

// put returns the call that writes a DUMP payload or a short string directly to its key. When it retries a SET NX, the
// first attempt may already have run. put then adds the option GET, so that hasWritten can tell that attempt's value
// from another client's.
func (w *writer) put(it *item) *call {
	key := w.prefix + it.key
	clock := w.clockFor(it, key)
	if it.dump != nil {
		restore := command{"RESTORE", key, 0, it.dump}
		if !it.deadline.IsZero() {
			restore[2] = clock.write(it.deadline)
			if clock.known {
				restore = append(restore, "ABSTTL")
			}
		}
		if w.replace {
			restore = append(restore, "REPLACE")
		}
		return newWrite(key, restore)
	}
	set := command{"SET", key, it.elements[0].args[0]}
	if !it.deadline.IsZero() {
		set = append(set, clock.either("PXAT", "PX"), clock.write(it.deadline))
	}
	if !w.replace {
		set = append(set, "NX")
	}
	if it.sets > 0 && !w.replace && w.major >= 7 {
		set = append(set, "GET")
	}
	it.sets++
	return newWrite(key, set)
}

// hasWritten reports whether a completed call from writer.put has stored its value, as opposed to finding that the key
// already had another value. The call must not have been refused.
func (w *writer) hasWritten(it *item, put *call) bool {
	words, reply := put.commands[0], put.replies[0]
	if last, _ := words[len(words)-1].(string); last == "GET" {
		return w.replace || reply == nil || it.sets > 1 && text(reply) == text(words[2])
	}
	return reply != nil
}

func (w *writer) clockFor(it *item, key string) clock {
	if it.exact {
		return clock{known: true}
	}
	return w.clockOf(key)
}

// fill returns the call that runs commands on an item's temporary key and renews that key's TTL. It chooses the key's
// name on first use. The call's first reply says whether the temporary key already existed.
func (w *writer) fill(it *item, commands func(key string) []command) *call {
	if it.temporary == "" {
		it.temporary = w.temporaryFor(w.prefix + it.key)
		w.leftovers[it.temporary] = true
	}
	key := it.temporary
	return newWrite(key, slices.Concat([]command{{"EXISTS", key}}, commands(key), []command{{"PEXPIRE", key, temporaryTTL.Milliseconds()}})...)
}

// temporaryFor returns a new temporary name in the same hash slot as key. Names are never reused, because a piece from
// a failed attempt may still arrive at the target.
func (w *writer) temporaryFor(key string) string {
	name := temporaryTag + rand.Text()
	if w.tagAsSuffix {
		name = key + ":" + name
	}
	if w.owners == nil {
		return name
	}
	for slot, i := hashslot.Of(key), 0; ; i++ {
		if candidate := name + strconv.Itoa(i); hashslot.Of(candidate) == slot {
			return candidate
		}
	}
}

// retryWithSuffix reports whether refusal shows that the ACL denies the name of an item's temporary key. If so, it sets
// writer.tagAsSuffix, so that a retry uses a name that begins with the real key.
func (w *writer) retryWithSuffix(it *item, refusal error) bool {
	keyDenied := refusedWith(refusal, "NOPERM") && strings.Contains(refusal.Error(), "key")
	otherName := strings.HasPrefix(it.temporary, temporaryTag) && !strings.HasPrefix(w.prefix+it.key, temporaryTag)
	if !keyDenied || !otherName {
		return false
	}
	w.tagAsSuffix = true
	return true
}

// needsStaging explains why an import ends if deniesStaging is true.
const needsStaging = "only a rename shows whether a session has ended there; import as a user with " +
	"+exists +set +pexpire +pexpireat +persist +rename +renamenx +del, or with +policy|list if the target has no policies"

// deniesStaging reports whether refusal shows that the ACL denies a command needed to write a string through a temporary
// key, at a target that may have policies. Writing it directly could revive a session.
func (w *writer) deniesStaging(it *item, refusal error) bool {
	return w.policies && it.kind == "string" && deniesCommand(refusal)
}

// deniesCommand reports whether the ACL has refused a command itself, rather than one of its keys.
func deniesCommand(refusal error) bool {
	return refusedWith(refusal, "NOPERM") && strings.HasSuffix(refusal.Error(), " command")
}

// commands returns the commands that add elements to a key.
func (w *writer) commands(key string, elements []element) (all []command) {
	for i, e := range elements {
		if i > 0 && e.verb == elements[i-1].verb && slices.Contains([]string{"RPUSH", "SADD", "HSET", "ZADD", "XDEL"}, e.verb) {
			all[len(all)-1] = append(all[len(all)-1], e.args...)
			continue
		}
		var c command
		for word := range strings.FieldsSeq(e.verb) {
			c = append(c, word)
		}
		c = append(c, key)
		if e.verb == "HPEXPIRE" {
			clock := w.clockOf(key)
			c = command{clock.either("HPEXPIREAT", "HPEXPIRE"), key, clock.write(e.at), "FIELDS", 1}
		}
		c = append(c, e.args...)
		if e.verb == "XCLAIM" {
			c = append(c, "IDLE", time.Since(e.at).Milliseconds())
		}
		if w.major >= 7 {
			c = append(c, e.counters...)
		}
		all = append(all, c)
	}
	return all
}

// commit sets the deadline of each item's temporary key, renames it to the real key, and sets the item's outcome.
func (w *writer) commit(ctx context.Context, db int, items []*item) error {
	// An item has no temporary key if its source key was absent while the pieces were read.
	if slices.ContainsFunc(items, func(it *item) bool { return it.temporary == "" }) {
		return errChanged
	}
	vanished := false
	var denial error
	err := w.try(ctx, db, items, func(it *item) *call {
		// Clear the temporary key's own TTL (temporaryTTL) before setting the value's real deadline. A TOUCH policy
		// would otherwise treat the real deadline as an extension of that TTL, and store a later deadline (the policy's
		// slack).
		commands := []command{{"PERSIST", it.temporary}}
		if clock := w.clockFor(it, it.temporary); !it.deadline.IsZero() {
			commands = append(commands, command{clock.either("PEXPIREAT", "PEXPIRE"), it.temporary, clock.write(it.deadline)})
		}
		rename := command{"RENAMENX", it.temporary, w.prefix + it.key}
		if w.replace {
			rename[0] = "RENAME"
		}
		return newWrite(it.temporary, append(commands, rename, command{"DEL", it.temporary})...)
	}, func(it *item, c *call) {
		renamed, leftBehind := c.replies[len(c.replies)-2], c.replies[len(c.replies)-1]
		switch {
		case refusedWith(c.refusal, "ERR no such key") && it.exact && !it.deadline.IsZero() && time.Until(it.deadline) < Tolerance:
			it.outcome = Gone // the key has just expired, and a retry is useless, because the imported file would give the same deadline
		case refusedWith(c.refusal, "ERR no such key"):
			vanished = true // copy the key again, because its temporary key was evicted or has just expired
		case w.deniesStaging(it, c.refusal):
			denial = c.refusal
			return
		case c.refusal != nil:
			it.fail(w.asKeyError(c.refusal))
			return
		case renamed == int64(0):
			it.outcome = Present
		case leftBehind == int64(1):
			it.outcome = Fenced
		default:
			it.outcome = Copied
		}
		delete(w.leftovers, it.temporary)
	})
	if err == nil && denial != nil {
		return w.final(needsStaging, denial)
	}
	if err == nil && vanished {
		return errChanged
	}
	return err
}

// sweep deletes the temporary keys that failed attempts have left behind. It ignores errors, because those keys also
// expire.
func (w *writer) sweep(ctx context.Context, db int) {
	var calls []*call
	for key := range w.leftovers {
		calls = append(calls, newCall(key, command{"DEL", key}))
	}
	clear(w.leftovers)
	if calls != nil {
		w.run(ctx, db, calls...)
	}
}

// checkLengths returns a keyError if the payload or an element's argument exceeds the target's proto-max-bulk-len,
// because the target would close the connection on receiving it.
func (w *writer) checkLengths(ctx context.Context, dump []byte, elements []element) error {
	longest := len(dump)
	for _, e := range elements {
		for _, arg := range e.args {
			longest = max(longest, lengthOf(arg))
		}
	}
	if longest <= 2*pieceBytes {
		return nil
	}
	if err := w.learnLongest(ctx); err != nil {
		return err
	}
	if longest > w.longest {
		return w.asKeyError(fmt.Errorf("an argument of %d bytes, above its proto-max-bulk-len of %d", longest, w.longest))
	}
	return nil
}

func lengthOf(arg any) int {
	if content, ok := arg.([]byte); ok {
		return len(content)
	}
	return len(text(arg))
}

// stage is a sink that builds one large value under a temporary key at the target.
type stage struct {
	*writer
	db int
	it *item
}

func (s stage) restart() { s.it.temporary = "" }

func (s stage) add(ctx context.Context, elements []element) error {
	if err := s.checkLengths(ctx, nil, elements); err != nil {
		return err
	}
	for len(elements) > 0 {
		n := 0
		for size := 0; n < min(len(elements), pieceElements) && size < pieceBytes; n++ {
			size += elements[n].size()
		}
		if err := s.syncClocks(ctx); err != nil {
			return err
		}
		begun := s.it.temporary != ""
		piece := s.fill(s.it, func(key string) []command { return s.commands(key, elements[:n]) })
		switch err := s.run(ctx, s.db, piece); {
		case err != nil:
			return err
		case s.retryWithSuffix(s.it, piece.refusal), begun && piece.replies[0] == int64(0):
			return errChanged
		case piece.refusal != nil:
			return s.asKeyError(piece.refusal)
		}
		elements = elements[n:]
	}
	return nil
}
