package sim

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/transfer"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

var (
	markDigits = regexp.MustCompile(`[0-9a-f]{16}`)
	knownUpTo  = regexp.MustCompile(`logouts and revokes up to (\S+)`)
)

// capDelay is the longest time from a login to the check of its user's CAP.
const capDelay = 6 * time.Second

// TestUndo gives two clusters the same logins, reads, logouts and revokes under random policies. One also gets flushes and mass
// deletions, faults of its bucket, and the undo of docs/operate/backup.md. Afterwards both treat every session alike, except where
// the import or that page says why not. HOLDFAST_SEED repeats a run.
func TestUndo(t *testing.T) {
	first := harness.Seed(t)
	for i := range uint64(need.Count(1, 60)) {
		t.Run(fmt.Sprint(first+i), func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				o := newUndoer(t, first+i)
				for _, mistake := range o.dice.Perm(3) {
					o.liveAndCompare(30)
					[]func(){o.flushOnce, o.flushTwice, o.deleteAll}[mistake]()
				}
				o.liveAndCompare(40)
			})
		})
	}
}

// undoer is the operator of the real twin.
type undoer struct {
	*twins
	bucket  *bucket
	known   time.Time // the earliest moment up to which an import for the present mistake has known the logouts
	flushes int
}

func newUndoer(t *testing.T, seed uint64) *undoer {
	o := &undoer{twins: &twins{t: t, dice: rand.New(rand.NewPCG(seed, 0)), real: newTwin(seed), ideal: newTwin(seed)}}
	o.bucket = &bucket{files: map[string][]byte{}, dice: o.real.dice(50)}
	t.Cleanup(o.bucket.late.Wait)
	o.real.beside = func(p *process, node *cluster.Node) func() {
		config := backups.Config{To: "bucket", Every: 40 * time.Second, Keep: 100, LogEvery: 5 * time.Second}
		config.Store = bucketClient{o.bucket, p}
		s, err := backups.NewSchedule(config, o.real.log.logger())
		if err != nil {
			panic(err)
		}
		return s.Start(node)
	}
	o.real.start(t)
	o.ideal.start(t)
	o.nextTurn()
	o.setPolicies()
	return o
}

func (o *undoer) access() backups.Access { return backups.Access{Store: bucketClient{o.bucket, nil}} }

func (o *undoer) liveAndCompare(turns int) {
	for turn := range turns {
		if turn > 6 && o.dice.IntN(30) == 0 { // an import has the caps checked 5 to 6 s later, which may be before a new cap's own check
			o.nextTurn()
			o.setLimits(pick(o.dice, "web:", "hash:", "vault:"))
		}
		o.live()
		o.compare()
	}
}

// compare checks every session that is not lost, and forgets those that have ended.
func (o *undoer) compare() {
	for _, b := range o.browsers {
		if got, want := o.real.view(b), o.ideal.view(b); !got.equals(want) {
			o.fatal("%s in database %d:\n  got %+v\n want %+v", b.key, b.db, got, want)
		}
	}
	o.real.do(0, "SESSION CHECK")
	o.browsers = slices.DeleteFunc(o.browsers, func(b *browser) bool { return !b.ended.IsZero() })
}

// mistake runs a command in the real cluster alone, and lets life go on without the sessions that it has taken. It returns the
// command's index.
func (o *undoer) mistake(db int, command string) uint64 {
	o.nextTurn()
	o.tell("MISTAKE %d %s", db, command)
	o.real.do(db, "%s", command)
	index, _ := o.real.hosts[0].node().Applied()
	o.noteEndings(time.Now())
	for _, b := range o.browsers {
		b.lost = b.lost || b.ended.IsZero() && !o.real.view(b).exists()
	}
	o.bucket.setFault(pick(o.dice, "", "", pick(o.dice, bucketFaults...)))
	for range o.dice.IntN(15) {
		o.live()
	}
	return index
}

func (o *undoer) flush() {
	o.both(0, "SET so-that-the-flush-is-listed 1")
	o.mistake(0, pick(o.dice, "FLUSHALL", "FLUSHDB", "EVAL redis.call('flushall') 0"))
	o.flushes++
}

func (o *undoer) flushOnce() {
	o.flush()
	o.undoFlushes(1)
}

func (o *undoer) flushTwice() {
	o.flush()
	o.flush()
	o.undoFlushes(2)
}

// undoFlushes imports the state before each of the last flushes, the latest first.
func (o *undoer) undoFlushes(count int) {
	var listed []backups.Flush
	o.persist("the list of flushes", func() bool {
		overview, err := backups.List(context.Background(), "bucket", o.access(), true)
		if err == nil {
			listed = overview.Flushes
		}
		return len(listed) == o.flushes
	})
	o.known = time.Time{}
	if o.dice.IntN(5) == 0 {
		defer o.hideSegmentAfter(listed[len(listed)-1].Index)()
	}
	for _, flush := range slices.Backward(listed[len(listed)-count:]) {
		o.undo(flush.Index-1, 0)
	}
	o.settle()
}

func (o *undoer) deleteAll() {
	command := "DEL none"
	for _, b := range o.browsers {
		command += " " + b.key
	}
	time.Sleep(900 * time.Millisecond) // a read enters the log after its reply, and the point has to include the last one
	o.both(0, "SET so-that-the-point-is-archived 1")
	point, _ := o.real.hosts[0].node().Applied()
	through := o.mistake(0, pick(o.dice, command, command, "SESSION REVOKEALL"))
	o.known = time.Time{}
	o.undo(point, through)
	o.settle()
}

// persist lets life go on until an attempt succeeds. The bucket recovers at some time.
func (o *undoer) persist(what string, attempt func() bool) {
	for turn := 0; !attempt(); turn++ {
		if turn > 200 {
			o.fatal("%s never succeeds", what)
		}
		if o.dice.IntN(4) == 0 {
			o.bucket.setFault("")
		}
		o.live()
	}
}

// hideSegmentAfter takes the newest segment from the bucket, unless it has an index. It returns how to put that back.
func (o *undoer) hideSegmentAfter(index uint64) (repair func()) {
	o.bucket.mu.Lock()
	defer o.bucket.mu.Unlock()
	var name string
	for _, file := range slices.Sorted(maps.Keys(o.bucket.files)) {
		if _, after, _ := strings.Cut(file, "-after"); strings.HasPrefix(file, "log/") && integer(strings.Split(after, "-")[0]) >= int64(index) {
			name = file
		}
	}
	if name == "" {
		return func() {}
	}
	o.tell("%s is missing", name)
	content := o.bucket.files[name]
	delete(o.bucket.files, name)
	return func() {
		o.bucket.mu.Lock()
		defer o.bucket.mu.Unlock()
		o.bucket.files[name] = content
	}
}

// undo imports the state at an index, until that succeeds. through is the index of a deletion, or 0 for a flush.
func (o *undoer) undo(index, through uint64) {
	o.persist("the undo", func() bool {
		time.Sleep(capDelay) // a check that falls due during the import comes later in the real cluster, as the manual says
		u, err := o.read(index, through)
		if err != nil { // the bucket fails, or the archive lags
			return strings.Contains(err.Error(), "no command has removed a key")
		}
		o.nextTurn()
		err = o.importKeys(u)
		if err != nil && !strings.Contains(err.Error(), "the logouts during the import are unknown") {
			o.fatal("%v", err)
		}
		return err == nil
	})
}

func (o *undoer) parseTime(text string) time.Time {
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		o.fatal("%v", err)
	}
	return at
}

func (o *undoer) target() *transfer.Options {
	return &transfer.Options{To: []string{"redis://real"}, Dial: o.real.dial, DB: -1, BatchKeys: 8, BatchBytes: 1 << 20}
}

func (o *undoer) read(index, through uint64) (*backups.Undo, error) {
	point, _ := backups.ParsePoint(fmt.Sprint(index))
	options := backups.UndoOptions{MarkLog: o.target().MarkLog}
	if through != 0 {
		options.Through, _ = backups.ParsePoint(fmt.Sprint(through))
	}
	r, _ := backups.NewRestore("bucket", point, o.access(), slog.New(slog.DiscardHandler))
	return r.Undo(context.Background(), options)
}

// importKeys makes a dry run and a real one, and then ends the sessions again whose end the import says that it may not know.
func (o *undoer) importKeys(u *backups.Undo) error {
	o.noteEndings(time.Now())
	run := func(dry bool) (transfer.Summary, error) {
		source := transfer.OpenUndo(u)
		defer source.Close()
		options := o.target()
		options.DryRun = dry
		return transfer.Run(source, *options)
	}
	foreseen, dryErr := run(true)
	summary, err := run(false)
	o.tell("IMPORT %+v %v", summary, err)
	if !reflect.DeepEqual(foreseen, summary) || dryErr != nil || summary.Failed() > 0 {
		o.fatal("the dry run has said %+v %v", foreseen, dryErr)
	}
	said := knownUpTo.FindStringSubmatch(strings.Join(summary.Notes, "\n"))
	if u.IsLive == (said != nil) {
		o.fatal("the import does not say which logouts it knows")
	}
	known := time.Now()
	if said != nil {
		known = o.parseTime(said[1])
	}
	if o.known.IsZero() || known.Before(o.known) {
		o.known = known
	}
	for _, b := range o.browsers {
		unknown := b.ended.After(o.known)
		if unknown || b.rewrote { // the import keeps a key that exists
			o.both(b.db, "DEL %s", b.key)
		}
		b.lost = b.lost && !o.real.view(b).exists()
	}
	return err
}

// settle checks that the imports, which have succeeded, have made the clusters alike.
func (o *undoer) settle() {
	o.bucket.setFault("")
	for _, b := range o.browsers {
		b.lost = false
	}
	o.compare()
}
