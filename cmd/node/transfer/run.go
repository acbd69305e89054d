package transfer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"strconv"
	"strings"
	"time"

	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/internal/keytext"
)

// Options configure Run.
type Options struct {
	To         []string      // URLs of the target's nodes; if one fails, the next is used
	TLS        *tls.Config   // used for URLs that begin with rediss://
	Prefix     string        // prepended to every key
	DB         int           // target database for all keys; if negative, the database in the URL, or else each item's own
	Replace    bool          // overwrite keys that exist at the target
	DryRun     bool          // read, check which keys exist and count, but write nothing
	BatchKeys  int           // maximum number of keys in a pipeline
	BatchBytes int           // maximum number of bytes in a pipeline, unless a single item is longer
	Patience   time.Duration // retry timeout: how long to wait for a cluster that does not answer
	AllowStale bool          // import a file of the old Redis even though a migration has made that Redis stale
	Messages   io.Writer     // receives a line for each item that was left out unexpectedly; may be nil
	ShowKeys   bool          // name whole keys and files in Messages, although they may contain session ids

	// Progress, if set, receives Source.Progress after each item. It starts over for each further pass that guests take.
	Progress func(done, total int64)

	// Dial, if set, opens connections in place of the built-in TCP and TLS dialer.
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

// Summary counts what an import did with the items of a source.
type Summary struct {
	Taken   int
	Skipped map[string]int // number of items left out, keyed by Skip.Reason
	Notes   []string       // messages about what the source did not find, did not read, or had to assume
}

// Read returns how many items were read from the source, whether they were imported or left out.
func (s Summary) Read() int {
	n := s.Taken
	for _, skipped := range s.Skipped {
		n += skipped
	}
	return n
}

// Failed returns how many items were left out for a reason that needs the user's attention, such as being unreadable.
func (s Summary) Failed() int {
	n := 0
	for reason, skipped := range s.Skipped {
		if !expected(reason) {
			n += skipped
		}
	}
	return n
}

// Run imports the items of a source into a cluster. If it fails, the summary counts what was done up to then, and it is
// safe to repeat the import. If the cluster has session policies, Run writes the sessions of guests last. It fails if
// some do not fit, unless a backup knows that they were never read.
func Run(source Source, options Options) (Summary, error) {
	ctx := context.Background()
	r := run{Options: options, summary: Summary{Skipped: map[string]int{}}}
	if err := r.open(ctx, source); err != nil {
		return r.summary, err
	}
	defer r.target.Close()
	err := r.copyAll(ctx, source)
	if r.taken != nil {
		err = errors.Join(err, r.removeLate(ctx))
	}
	r.addNotes(source, err == nil)
	if err != nil {
		return r.summary, keycopy.ExplainOOM(err)
	}
	guests, err := r.target.LeftOut(ctx)
	if err != nil {
		return r.summary, err
	}
	r.summary.Taken -= guests.Evicted
	maps.Copy(r.summary.Skipped, guests.Reasons())
	r.summary.Notes = append(r.summary.Notes, guests.Notes...)
	if r.plan.hasRecords {
		r.shortfall.refusal = r.target.RecordsRefused()
	}
	return r.summary, errors.Join(r.shortfall.err(), guests.Err())
}

type run struct {
	Options
	plan      plan
	target    *keycopy.Copier
	longest   int // length in bytes of the longest value that the target accepts
	batch     []keycopy.Value
	batchDB   int // source database of the keys in batch
	bytes     int // total length of the keys and values in batch
	summary   Summary
	merger    *merger
	shortfall shortfall
	taken     map[takenKey]bool // the keys that an undo has written; nil unless removeLate needs them

	exceedsLimit bool       // the keys are larger than the target's maxmemory, although those that matter are not
	isRepeating  bool       // the current pass reads items that the first pass has counted or postponed
	isRemoving   bool       // removeLate is running
	postponed    *heldItems // the items for a later pass; nil if the source can be read again
}

// copyAll copies the items of a source, in as many passes as it takes to write guests last: see keycopy.Copier.Turn.
func (r *run) copyAll(ctx context.Context, source Source) error {
	keys, canRewind := source.(*redisKeys)
	for {
		if !canRewind {
			r.postponed = &heldItems{}
		}
		if err := r.copy(ctx, source); err != nil || !r.target.NextPass() {
			return err
		}
		r.isRepeating = true
		if !canRewind {
			source = r.postponed
		} else if err := keys.rewind(); err != nil {
			return err
		}
	}
}

func (r *run) copy(ctx context.Context, source Source) error {
	for {
		item, err := source.Next()
		if r.Progress != nil {
			r.Progress(source.Progress())
		}
		var skip *Skip
		switch {
		case errors.As(err, &skip):
			if !r.isRepeating {
				r.skip(*skip)
			}
			continue
		case errors.Is(err, io.EOF):
			return r.flush(ctx)
		case err != nil:
			return errors.Join(err, r.flush(ctx))
		}
		if err := r.add(ctx, item); err != nil {
			return err
		}
	}
}

// addNotes adds notes for the user to the summary. It includes the source's notes only if whole is true, which means
// that the source was read completely. The notes of a source from OpenUndo are always included, because they are known
// from the start and also apply to a partial import.
func (r *run) addNotes(source Source, whole bool) {
	if n, ok := source.(noter); ok && (whole || r.plan.undo != nil) {
		r.summary.Notes = n.notes()
	}
	if r.exceedsLimit && r.DryRun {
		r.summary.Notes = append(r.summary.Notes, "the keys exceed the target's maxmemory, so the import may leave out guests")
	}
	r.summary.Notes = append(r.summary.Notes, r.merger.notes()...)
}

// open connects to the target, and checks that the source's items can be imported there.
func (r *run) open(ctx context.Context, source Source) (err error) {
	var server keycopy.Server
	server, r.DB, err = r.server()
	if err != nil {
		return err
	}
	r.plan = planOf(source)
	r.merger = newMerger(r.Options, r.plan)
	if r.undoesInPlace() {
		r.taken = map[takenKey]bool{}
	}
	r.target, err = keycopy.Open(ctx, keycopy.Options{Target: server, Prefix: r.Prefix, Replace: r.Replace, DryRun: r.DryRun, Imports: true,
		Records: r.plan.undo != nil, NeedsRecords: r.plan.hasRecords, Undo: undoOption(r.plan.undo),
		Batch: r.BatchKeys, RetryTimeout: r.Patience, Report: r.count})
	if err != nil {
		return err
	}
	err = r.check(ctx, server, source)
	if err != nil {
		r.target.Close()
	}
	return err
}

// server returns the target, and its database as ParseTargets does.
func (o *Options) server() (server keycopy.Server, db int, err error) {
	server = keycopy.Server{TLS: o.TLS, Dial: o.Dial}
	server.URLs, db, err = ParseTargets(o.To, o.DB)
	return server, db, err
}

// ParseTargets parses the URLs of --to. It also returns the target database: db if that is not negative, else the
// database that the URLs name, else -1.
func ParseTargets(to []string, db int) (nodes []flagvalue.URL, _ int, _ error) {
	if len(to) == 0 {
		return nil, 0, errors.New("no node to write to")
	}
	for _, url := range to {
		u, err := flagvalue.ParseURL(url)
		if err != nil {
			return nil, 0, fmt.Errorf("--to is no URL: %w", err)
		}
		nodes = append(nodes, u)
	}
	if db >= 0 {
		return nodes, db, nil
	}
	for _, u := range nodes {
		if u.DB >= 0 && db >= 0 && u.DB != db {
			return nil, 0, fmt.Errorf("--to names the databases %d and %d", db, u.DB)
		}
		db = max(db, u.DB)
	}
	return nodes, db, nil
}

func (r *run) add(ctx context.Context, item Item) error {
	value := item.value()
	switch turn := r.turnOf(item, value); {
	case turn > 0 && r.postponed != nil:
		r.postponed.add(item)
		return nil
	case turn != 0:
		return nil
	case item.isExpired():
		r.skip(Skip{Reason: Expired})
		return nil
	case len(item.Value) > r.longest:
		r.skip(*skipKey(r.Prefix+string(item.Key), tooLong, errTooLong(len(item.Value), r.longest)))
		return nil
	case item.Library:
		return r.target.StoreLibrary(ctx, string(item.Key), item.Value)
	}
	size := len(item.Key) + len(item.Value)
	if len(r.batch) == r.BatchKeys || r.bytes+size > r.BatchBytes || r.batchDB != item.DB {
		if err := r.flush(ctx); err != nil {
			return err
		}
	}
	if r.merger.hasTaken(item.Key) {
		r.skip(Skip{Reason: present})
		return nil
	}
	r.batch = append(r.batch, value)
	r.batchDB = item.DB
	r.bytes += size
	return nil
}

// turnOf is keycopy.Copier.Turn for any item. Function libraries belong to the first pass.
func (r *run) turnOf(item Item, value keycopy.Value) int {
	switch {
	case !item.Library:
		return r.target.Turn(r.targetOf(item.DB), value)
	case r.isRepeating:
		return -1
	}
	return 0
}

func (i Item) value() keycopy.Value {
	value := keycopy.Value{Key: string(i.Key), Content: i.Value, Dump: i.Dump, Record: i.Record}
	if i.Deadline != 0 {
		value.Deadline = time.UnixMilli(i.Deadline)
	}
	return value
}

func (i Item) isExpired() bool { return i.Deadline != 0 && i.Deadline <= time.Now().UnixMilli() }

// targetOf returns the target's database for the keys of a source database.
func (r *run) targetOf(db int) int {
	if r.DB >= 0 {
		return r.DB
	}
	return db
}

func (r *run) flush(ctx context.Context) error {
	err := r.target.Store(ctx, r.targetOf(r.batchDB), r.batch)
	r.batch, r.bytes = r.batch[:0], 0
	return err
}

func (r *run) count(e keycopy.Event) {
	switch e.Outcome {
	case keycopy.Copied:
		r.summary.Taken++
		if e.DB >= 0 {
			r.merger.noteTaken(r.batchDB, e.Key)
			r.noteTaken(e)
		}
	case keycopy.Removed:
		r.summary.Taken--
		r.skip(Skip{Reason: Superseded})
	case keycopy.Present:
		r.skip(Skip{Reason: present})
	case keycopy.Gone:
		if !r.isRemoving {
			r.skip(Skip{Reason: Expired})
		}
	case keycopy.Fenced:
		r.skip(Skip{Reason: Fenced})
		r.noteShortfall(e)
	case keycopy.Blocked:
		r.skip(Skip{Reason: blocked})
		r.noteShortfall(e)
	default:
		cause := errors.New(strings.TrimPrefix(e.Detail, "target: "))
		if e.DB < 0 { // a function library, whose name is no secret
			r.skip(Skip{Name: strconv.Quote(e.Key), Reason: refused, Err: cause})
		} else {
			r.skip(*skipKey(r.Prefix+e.Key, refused, cause))
		}
	}
}

// skip counts an item that is left out, and prints a message if the reason is not an expected one.
func (r *run) skip(s Skip) {
	r.summary.Skipped[s.Reason]++
	if expected(s.Reason) || r.Messages == nil {
		return
	}
	if s.whole != "" {
		s.Name = keytext.Shown(s.whole, r.ShowKeys)
	}
	fmt.Fprintf(r.Messages, "left out: %v\n", &s)
}
