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
	Source, Target Server // without a Source, only Store and the methods about the target work

	Match         string        // the glob that Copy, Prune and Compare select the source's keys with; "" for all
	Prefix        string        // added to keys at the target
	Replace       bool          // overwrite existing keys
	KeepFunctions bool          // but no existing library
	DryRun        bool          // report what would happen, but write nothing
	Batch         int           // keys per pipeline; 0 means 512
	Rate          int           // keys, or pieces of large ones, per second; 0 means no limit
	Patience      time.Duration // how long to retry without progress; 0 means one attempt

	// DistrustEmpty makes Prune stop at a source database without any key: more often than not, that is the wrong server, or
	// one that has restarted without its data.
	DistrustEmpty bool

	// Records says that Store gets the keys of a cluster's earlier state, which are no new logins: see Value.Record. With
	// NeedsRecords, it fails for a user who may not write them so.
	Records, NeedsRecords bool

	// Tracked says that the caller copies again whatever changes meanwhile. A value and its deadline are then read without a
	// transaction, each of which costs a cluster a round to its quorum.
	Tracked bool

	// Guard, if set, runs before each pipeline of writes to the target, which then is one transaction. So they do not run if a key
	// that Guard watches has changed. It gets the connection, and has to leave the given database selected.
	Guard func(conn redis.Conn, db int) error

	MayRemove func(context.Context) error    // runs between the source's word that it lacks keys and their removal; may be nil
	OnLarge   func(key string, length int64) // gets each value that is copied in pieces; may be nil
	Skip      func(db int, key string) bool  // keys, named as at the source, that every method ignores on both sides; may be nil
	OnTarget  func(redis.Conn) error         // runs on each new connection to the target; an error ends the method. May be nil.
	Report    func(Event)                    // gets each key's outcome, on the caller's goroutine; again if a scan repeats the key. May be nil.
	Notice    func(string)                   // gets remarks that are no failures; may be nil
}

// DB pairs a database of the source with one of the target.
type DB struct{ From, To int }

// Event is what became of a key.
type Event struct {
	DB      int    // at the source; -1 for a function library
	Key     string // at the source; or the library's name
	Outcome Outcome
	Detail  string    // for Failed and Differs
	Until   time.Time // for Fenced and Blocked: by when that has ended, if the target tells
}

// Outcome is the result for one key.
type Outcome string

const (
	Copied  Outcome = "copied"
	Present Outcome = "present" // at the target, and Replace is not set
	Gone    Outcome = "gone"    // from the source, and nothing was removed
	Removed Outcome = "removed" // from the target
	Fenced  Outcome = "fenced"  // the session has ended at the target, whose fence has dropped the write
	Blocked Outcome = "blocked" // the target drops the sessions of its user; only with Records, and otherwise Fenced
	Failed  Outcome = "failed"  // a server refused this key; others may succeed
	Equal   Outcome = "equal"
	Missing Outcome = "missing" // at the target
	Extra   Outcome = "extra"   // only the target has it
	Differs Outcome = "differs"

	ignored Outcome = "ignored" // not reported
)

// Copier copies from one source to one target. It is not safe for concurrent use. A method returns an error if it had to
// stop; a key that fails by itself is only reported. Every method can be repeated.
type Copier struct {
	options        Options
	source, target *side
	refusedDumps   map[string]bool // the types that go element by element, because DUMP or RESTORE was refused
	recordsRefused error
	writer         writer
	due            time.Time // when Rate admits more work
}

// Open connects to both servers. It retries only while a server answers that it is not ready, so that a wrong address is reported at once.
func Open(ctx context.Context, o Options) (*Copier, error) {
	o.Match = cmp.Or(o.Match, "*")
	o.Batch = cmp.Or(o.Batch, 512)
	if o.Rate > 0 {
		o.Batch = min(o.Batch, max(o.Rate/10, 1))
	}
	c := &Copier{options: o, source: newSide("source", o.Source), target: newSide("target", o.Target), refusedDumps: map[string]bool{}}
	c.writer = writer{side: c.target, prefix: o.Prefix, replace: o.Replace, litter: map[string]bool{}}
	c.target.greet, c.target.guard = o.OnTarget, o.Guard
	c.source.tracked, c.target.tracked = o.Tracked, o.Tracked
	err := c.persist(ctx, func() error {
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

func (c *Copier) discover(ctx context.Context) error {
	if len(c.options.Source.URLs) > 0 {
		if err := c.source.discover(ctx); err != nil {
			return err
		}
	}
	return c.target.discover(ctx)
}

// Close closes all connections. A later call of another method opens new ones.
func (c *Copier) Close() {
	c.source.close()
	c.target.close()
}

// item is a key on its way through a batch.
type item struct {
	key     string
	outcome Outcome // "" while undecided
	detail  string
	until   time.Time
	sent    bool // a write of its value may have run
	value
}

func (it *item) fail(cause error) { it.outcome, it.detail = Failed, cause.Error() }

// where returns the undecided items that meet a condition.
func where(items []*item, condition func(*item) bool) (found []*item) {
	for _, it := range items {
		if it.outcome == "" && condition(it) {
			found = append(found, it)
		}
	}
	return found
}

func undecided(items []*item) []*item { return where(items, func(*item) bool { return true }) }

// step decides the outcome of all items, or returns an error.
type step func(ctx context.Context, db DB, items []*item) error

// each runs a step on keys in batches, and reports the outcomes.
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
		if err := c.pace(ctx, len(items)); err != nil {
			return err
		}
		left := len(items)
		err := c.retry(ctx, func() (progress bool, err error) {
			open := undecided(items)
			for _, it := range open {
				it.value = value{} // a retry reads again, so that it never writes an old value
			}
			err = run(ctx, db, open)
			before := left
			left = len(undecided(items))
			return left < before, err
		})
		c.writer.sweep(ctx, db.To)
		for _, it := range items {
			c.report(Event{db.From, it.key, it.outcome, it.detail, it.until})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *Copier) report(e Event) {
	if c.options.Report != nil && e.Outcome != "" && e.Outcome != ignored {
		c.options.Report(e)
	}
}

func (c *Copier) notice(format string, args ...any) {
	if c.options.Notice != nil {
		c.options.Notice(fmt.Sprintf(format, args...))
	}
}

// retry repeats an attempt until it succeeds, fails for good, or has made no progress for Patience.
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
		if time.Since(since) >= c.options.Patience {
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

// persist is retry for an attempt that has no partial success.
func (c *Copier) persist(ctx context.Context, attempt func() error) error {
	return c.retry(ctx, func() (bool, error) { return false, attempt() })
}

// pace waits until Rate admits more work, and books n units of it.
func (c *Copier) pace(ctx context.Context, n int) error {
	if c.options.Rate <= 0 {
		return nil
	}
	wait := max(time.Until(c.due), 0)
	c.due = time.Now().Add(wait + time.Duration(n)*time.Second/time.Duration(c.options.Rate))
	ctxtime.Sleep(ctx, wait)
	return ctx.Err()
}
