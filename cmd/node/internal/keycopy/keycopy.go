package keycopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cmd/node/internal/retry"
	"holdfast/internal/ctxtime"
)

// Options configure a Copier.
type Options struct {
	Source, Target Server // if Source is unset, only Store and the methods that query the target work

	Match         string        // glob that selects the source's keys for Copy, Prune and Compare; "" selects all
	Prefix        string        // prepended to each key at the target
	Replace       bool          // overwrite keys that exist at the target
	KeepFunctions bool          // never overwrite an existing function library, even with Replace
	DryRun        bool          // report what would happen, but write nothing
	Batch         int           // keys per pipeline; 0 means 512
	Rate          int           // limit on keys, or pieces of large values, per second; 0 means no limit
	RetryTimeout  time.Duration // how long to keep retrying without progress; 0 means one attempt

	// DistrustEmpty makes Prune fail if the source database has no keys. An empty source usually is the wrong server,
	// or a server that has restarted without its data.
	DistrustEmpty bool

	// Imports says that the Copier runs holdfast import. If the target has session policies, the sessions of guests are
	// then written in later passes, as far as they fit: see Copier.CopyPostponed, Copier.Turn and Copier.LeftOut.
	Imports bool

	// Records says that the values passed to Store come from an earlier state of a cluster, so sessions are restored
	// with their entries in the session index (Value.Record) instead of counting as new logins. NeedsRecords makes
	// Store fail if the user may not run SESSION RESTORE, instead of writing the sessions without those entries.
	Records, NeedsRecords bool

	// Undo, if set, holds the arguments of the option UNDO of SESSION RESTORE, with which Store takes back the endings and
	// passes the fences that a mistake has caused.
	Undo []any

	// Tracked says that the caller tracks concurrent writes and copies the affected keys again. A value and its
	// deadline then need not be read in one transaction, which saves a quorum round trip at a Holdfast cluster.
	Tracked bool

	// Guard, if set, runs before each pipeline of writes to the target, and the pipeline then runs as one transaction.
	// The writes therefore do not run if a key that Guard has watched changes. Guard receives the connection, and must
	// leave the database db selected.
	Guard func(conn redis.Conn, db int) error

	// MayRemove, if set, runs after the source has reported keys as absent and before they are removed from the target.
	// An error stops the running method.
	MayRemove func(context.Context) error
	OnLarge   func(key string, length int64) // called for each value that is copied in pieces; may be nil
	// Skip, if set, selects keys that every method ignores on both sides. It receives the key's database and name at
	// the source.
	Skip func(db int, key string) bool
	// OnTarget, if set, runs on each new connection to the target. An error stops the running method.
	OnTarget func(redis.Conn) error
	// Report, if set, receives each key's outcome on the caller's goroutine. A key is reported again if a scan repeats
	// it.
	Report func(Event)
	Notice func(string) // receives messages that are not failures, such as retries; may be nil
}

// DB pairs the number of a source database with the number of the target database that receives its keys.
type DB struct{ From, To int }

// Event reports the outcome for one key or function library.
type Event struct {
	DB      int    // database number at the source; -1 for a function library
	Key     string // key name at the source, or the name of the function library
	Outcome Outcome
	Detail  string    // explanation, for the outcomes Failed and Differs
	Until   time.Time // for Fenced or Blocked: when the logout fence or the user's block expires; zero if the target does not say
}

// Outcome is the result of copying, removing or comparing one key.
type Outcome string

const (
	Copied  Outcome = "copied"
	Present Outcome = "present" // the key already exists at the target, and Replace is not set
	Gone    Outcome = "gone"    // the key has expired or is absent from the source, and nothing was removed
	Removed Outcome = "removed" // the key was deleted from the target
	Fenced  Outcome = "fenced"  // the session has ended at the target, whose fences or history have dropped the write
	Blocked Outcome = "blocked" // the target blocks the session's user; reported as Fenced unless SESSION RESTORE is used
	Failed  Outcome = "failed"  // a server refused this key; other keys may still succeed
	Equal   Outcome = "equal"
	Missing Outcome = "missing" // only the source has the key
	Extra   Outcome = "extra"   // only the target has the key
	Differs Outcome = "differs"

	ignored Outcome = "ignored" // the key needs no action, and no Event is reported for it
	noRoom  Outcome = "no room" // an import's target is full; no Event is reported: see Copier.settleRoom
)

// Copier copies keys from one source to one target. It is not safe for concurrent use. A method returns an error only
// if it had to stop; the failure of a single key is reported through Options.Report. Every method is safe to repeat.
type Copier struct {
	options        Options
	source, target *side
	refusedDumps   map[string]bool // types that are copied element by element, because DUMP or RESTORE was refused
	recordsRefused error
	writer         writer
	passes         passes
	room           room
	due            time.Time // earliest time at which Options.Rate allows more work
}

// Open connects to both servers and returns a Copier. It retries only while a server replies that it is not ready, so
// that a wrong address is reported at once.
func Open(ctx context.Context, o Options) (*Copier, error) {
	o.Match = cmp.Or(o.Match, "*")
	o.Batch = cmp.Or(o.Batch, 512)
	if o.Rate > 0 {
		o.Batch = min(o.Batch, max(o.Rate/10, 1))
	}
	c := &Copier{options: o, source: newSide("source", o.Source), target: newSide("target", o.Target), refusedDumps: map[string]bool{}}
	c.writer = writer{side: c.target, prefix: o.Prefix, replace: o.Replace, leftovers: map[string]bool{}}
	c.target.onConnect, c.target.guard = o.OnTarget, o.Guard
	c.source.tracked, c.target.tracked = o.Tracked, o.Tracked
	c.target.imports = o.Imports
	c.passes = passes{rules: rulesOf(nil), seen: map[sessionName]rank{}, names: map[DB][]string{}}
	c.room.evictable = map[int][]copiedGuest{}
	err := c.retryCall(ctx, func() error {
		err := c.discover(ctx)
		reply, _ := errors.AsType[redis.Error](err)
		if err == nil || isTemporary(reply) {
			return err
		}
		return Stop(err)
	})
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (c *Copier) discover(ctx context.Context) (err error) {
	if len(c.options.Source.URLs) > 0 {
		if err := c.source.discover(ctx); err != nil {
			return err
		}
	}
	if err := c.target.discover(ctx); err != nil || !c.options.Imports {
		return err
	}
	c.passes.rules = rulesOf(c.target.policyList)
	if c.ordersWrites() {
		c.room.before, err = c.target.memory(ctx)
	}
	return err
}

// Close closes all connections. The Copier remains usable, and reconnects when another method is called.
func (c *Copier) Close() {
	c.source.close()
	c.target.close()
}

// item holds the state of one key while its batch is processed.
type item struct {
	key     string
	outcome Outcome // "" until the key has been dealt with; such an item is called undecided
	detail  string
	until   time.Time
	rank    rank
	refusal error // why the key has failed or has no room
	sets    int   // how often a SET of the value was sent and may have run
	value
}

func (it *item) fail(cause error) {
	it.outcome, it.detail, it.refusal = Failed, cause.Error(), cause
	if Code(cause) == "OOM" { // only under Options.Imports is that the failure of a single key
		it.outcome, it.detail = noRoom, ""
	}
}

// where returns the items that have no outcome yet and satisfy condition.
func where(items []*item, condition func(*item) bool) (found []*item) {
	for _, it := range items {
		if it.outcome == "" && condition(it) {
			found = append(found, it)
		}
	}
	return found
}

func undecided(items []*item) []*item { return where(items, func(*item) bool { return true }) }

// step processes one batch. It must set the outcome of every item, or return an error.
type step func(ctx context.Context, db DB, items []*item) error

// each splits keys into batches, calls run on each batch with retries, and reports the outcomes.
func (c *Copier) each(ctx context.Context, db DB, keys []string, run step) error {
	var all []*item
	for _, key := range keys {
		all = append(all, &item{key: key})
	}
	return c.eachItem(ctx, db, all, run)
}

func (c *Copier) eachItem(ctx context.Context, db DB, all []*item, run step) error {
	for items := range slices.Chunk(all, c.options.Batch) {
		items = where(items, func(it *item) bool { return c.options.Skip == nil || !c.options.Skip(db.From, it.key) })
		if err := c.throttle(ctx, len(items)); err != nil {
			return err
		}
		left := len(items)
		err := c.retry(ctx, func() (progress bool, err error) {
			open := undecided(items)
			for _, it := range open {
				it.value = value{} // make a retry read the value again, so that it never writes a stale value
			}
			err = c.settleRoom(open, run(ctx, db, open))
			before := left
			left = len(undecided(items))
			return left < before, err
		})
		c.writer.sweep(ctx, db.To)
		for _, it := range items {
			c.noteRoom(db, it)
			c.report(Event{db.From, it.key, it.outcome, it.detail, it.until})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *Copier) report(e Event) {
	if c.options.Report != nil && e.Outcome != "" && e.Outcome != ignored && e.Outcome != noRoom {
		c.options.Report(e)
	}
}

func (c *Copier) notice(format string, args ...any) {
	if c.options.Notice != nil {
		c.options.Notice(fmt.Sprintf(format, args...))
	}
}

// retry repeats attempt with backoff until it succeeds, returns an error wrapped by retry.Final or Stop, or has made no
// progress for Options.RetryTimeout.
func (c *Copier) retry(ctx context.Context, attempt func() (progress bool, err error)) error {
	var since time.Time
	for failures := 0; ; failures++ {
		progress, err := attempt()
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case retry.IsFinal(err), errors.As(err, new(stopError)):
			return err
		case progress || failures == 0:
			since, failures = time.Now(), 0
		}
		if errors.Is(err, errChanged) && failures < 3 {
			continue
		}
		if time.Since(since) >= c.options.RetryTimeout {
			return err
		}
		if failures == 0 {
			c.notice("%v; retrying", err)
		}
		if !ctxtime.Sleep(ctx, 50*time.Millisecond<<min(failures, 4)) {
			return ctx.Err()
		}
	}
}

// retryCall is Copier.retry for an attempt that cannot make partial progress.
func (c *Copier) retryCall(ctx context.Context, attempt func() error) error {
	return c.retry(ctx, func() (bool, error) { return false, attempt() })
}

// throttle waits until Options.Rate allows more work, and then charges n keys or pieces against the rate.
func (c *Copier) throttle(ctx context.Context, n int) error {
	if c.options.Rate <= 0 {
		return nil
	}
	wait := max(time.Until(c.due), 0)
	c.due = time.Now().Add(wait + time.Duration(n)*time.Second/time.Duration(c.options.Rate))
	ctxtime.Sleep(ctx, wait)
	return ctx.Err()
}
