package backups

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"

	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

const (
	maxArchiveRetry = 5 * time.Second
	lastSegmentTime = 2 * time.Second // for the upload at the end of a term
	flushDelay      = time.Second     // after the last segment, at which one with a flush is due: somebody will soon want it undone
)

// archiver copies applied entries from the node's log into segments. It holds one segment at most. While that cannot be
// stored, the rest waits in the log, as long as that has room: see cluster.Node.KeepLog.
type archiver struct {
	*term
	encoder *zstd.Encoder
	draft   *draft    // nil without a chain
	cut     time.Time // when the last segment that was stored had been sealed
	sealed  time.Time // when draft was
	audited time.Time
	lastEnd string // the name of the last segment's end
}

// archive runs until the term ends. Then it stores the entries that are left, for the cluster may be ending too.
func (t *term) archive(ctx context.Context) {
	a := archiver{term: t, encoder: newEncoder()}
	wait := t.poll
	for ctxtime.Sleep(ctx, wait) {
		err := a.advance(ctx)
		wait = t.poll
		if err != nil {
			wait = min(t.LogEvery, maxArchiveRetry)
		}
		if ctx.Err() == nil {
			t.noteArchiveError(err)
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastSegmentTime)
	defer cancel()
	if err := a.finish(ctx); err != nil {
		t.log.Warn("could not archive this leader's last entries; the next leader will", "error", err)
	}
}

// finish stores what is applied by now. Clients may still be writing.
func (a *archiver) finish(ctx context.Context) error {
	applied, _ := a.node.Applied()
	for !a.audited.IsZero() && a.get().Log.Index < applied {
		if err := a.fill(); err != nil {
			return err
		}
		if a.draft == nil || !a.draft.writes && !a.isDue() {
			return nil
		}
		if err := a.store(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (t *term) noteArchiveError(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil && t.archiveError == "" {
		t.log.Error("archiving the log failed; retrying", "error", err)
	}
	t.archiveError = errorText(err)
}

// archiveState returns for how long the archive has lacked a write, and why if that is known.
func (t *term) archiveState() (lag time.Duration, why string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	why = t.archiveError
	if !t.mayWrite.Load() || t.record.Log.Base == 0 {
		why = cmp.Or(t.surveyError, t.record.Error, why)
	}
	return time.Since(t.complete), why
}

// advance stores all segments that are due.
func (a *archiver) advance(ctx context.Context) error {
	for ctx.Err() == nil {
		if a.mayWrite.Load() && time.Since(a.audited) >= a.auditInterval() {
			if err := a.audit(ctx); err != nil {
				return err
			}
			a.audited = time.Now()
		}
		began := time.Now()
		if err := a.fill(); err != nil {
			return a.skipOrEnd(ctx, err)
		}
		if a.draft == nil || a.audited.IsZero() {
			return nil
		}
		if !a.draft.writes && !a.draft.full() {
			a.noteComplete(began)
		}
		if !a.isDue() {
			return nil
		}
		if err := a.store(ctx); err != nil {
			return err
		}
	}
	return nil
}

// skipOrEnd follows an entry that this node's log lacks. If the node has caught up by a snapshot, the previous leader may have
// stored that entry without recording so. Otherwise there is a gap.
func (a *archiver) skipOrEnd(ctx context.Context, cause error) error {
	ctxtime.Sleep(ctx, lastSegmentTime)
	names, err := a.destination.list(ctx, labelFolder, "")
	if err != nil {
		return err
	}
	ends := catalogOf(names).ends
	d := a.draft
	a.draft = nil
	a.update(func(r *Record) {
		for _, end := range ends {
			if r.Log.ID == d.chain && end.chain == d.chain && end.Index > max(d.Index, r.Log.Index) {
				r.Log.Position, r.Log.Mark = end.Position, end.mark
				cause = nil
			}
		}
	})
	a.audited = time.Time{} // the next audit checks that the store has all before that end
	a.endChain(d.chain, func(Chain) error { return cause })
	return nil
}

func (a *archiver) noteComplete(at time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.record.Log.Base != 0 {
		a.complete = at
	}
}

// fill adds the new entries to the draft, as far as they fit.
func (a *archiver) fill() error {
	chain := a.get().Log
	if chain.ID == "" || !a.mayWrite.Load() {
		a.draft = nil
		return nil
	}
	if a.draft == nil || a.draft.chain != chain.ID {
		a.draft = newDraft(a.encoder, chain.ID, chain.Index, chain.Mark)
	}
	d := a.draft
	applied, _ := a.node.Applied()
	if d.sealed || d.Index >= applied {
		return nil
	}
	flushes := a.node.Flushes(d.Index)
	for index := d.Index + 1; index <= applied && !d.full(); index++ {
		entry, err := a.node.Entry(index)
		if err != nil {
			return err
		}
		own := 0
		for own < len(flushes) && flushes[own].Index <= index {
			own++
		}
		if entry != nil {
			d.add(index, entry, flushes[:own])
		}
		flushes = flushes[own:]
	}
	return nil
}

// isDue reports whether the draft is to be stored. Housekeeping alone waits for the next write, unless a snapshot has some of
// it: a node that is sent this snapshot would lack those entries when it leads.
func (a *archiver) isDue() bool {
	d := a.draft
	_, snapshot := a.node.Applied()
	inSnapshot := d.Index > d.after && snapshot > d.after
	since := time.Since(a.cut)
	writesDue := d.writes && since >= a.LogEvery-a.poll/2
	flushDue := d.flushes && since >= flushDelay
	return d.sealed || d.full() || inSnapshot || writesDue || flushDue
}

// store uploads the draft. It counts once it has been read back, and its end is marked.
func (a *archiver) store(ctx context.Context) error {
	d := a.draft
	if !d.sealed {
		a.sealed = time.Now()
	}
	_, recipient, err := a.destination.identities()
	if err != nil {
		return err
	}
	d.encrypted = recipient != nil
	var file bytes.Buffer
	if err := encode(&file, bytes.NewReader(d.seal()).WriteTo, recipient); err != nil {
		return err
	}
	// A locked bucket refuses to replace what an earlier attempt has stored, so what is there decides.
	refusal := a.destination.putBytes(ctx, d.name(), file.Bytes())
	if _, err := a.destination.read(ctx, d.name(), d.compare); err != nil {
		return cmp.Or(refusal, err)
	}
	if refusal := a.destination.touch(ctx, d.endName()); refusal != nil {
		if _, err := a.destination.read(ctx, d.endName(), func(io.Reader) error { return nil }); err != nil {
			return refusal
		}
	}
	a.update(func(r *Record) {
		if r.Log.ID == d.chain {
			r.Log.Position, r.Log.Mark = d.Position, d.mark
		}
	})
	if !d.full() {
		a.noteComplete(a.sealed)
	}
	if a.lastEnd != "" {
		a.destination.remove(ctx, a.lastEnd) // if this fails, retention removes it
	}
	a.draft = nil
	a.cut = a.sealed
	a.lastEnd = d.endName()
	return nil
}

func (d *draft) compare(stored io.Reader) error {
	got, err := io.ReadAll(stored)
	if err == nil && !bytes.Equal(got, d.seal()) {
		return fsm.ErrDamagedBackup
	}
	return err
}

// endChain ends a chain, if it is still the present one and has a fault. Who has written to it beside this cluster may live.
func (t *term) endChain(id string, fault func(Chain) error) {
	t.update(func(r *Record) {
		err := fault(r.Log)
		if r.Log.ID != id || err == nil {
			return
		}
		t.log.Error("the archive has a gap; starting again from a new backup", "after", r.Log.Time, "error", err)
		r.endChain(err.Error())
		if errors.Is(err, errOtherHistory) {
			r.Cloned = true
			t.mayWrite.Store(false)
		}
	})
}

// audit ends the chain unless the store has all of it since its last backup, and nothing that this cluster has not written.
func (t *term) audit(ctx context.Context) error {
	chain := t.get().Log
	if chain.ID == "" {
		return nil
	}
	labels, err := t.destination.list(ctx, labelFolder, labelFolder+"holdfast-")
	if err != nil {
		return err
	}
	segments, err := t.destination.list(ctx, logFolder, segmentsFrom(chain.ID, chain.Base))
	if err != nil {
		return err
	}
	if err := t.catchUp(ctx); err != nil {
		return err
	}
	// The listing runs on into the chains that sort later, which may have days of segments.
	segments = slices.DeleteFunc(segments, func(name string) bool { return !strings.HasPrefix(name, logFolder+chain.ID) })
	c := catalogOf(slices.Concat(labels, segments))
	fault := cmp.Or(t.checkHistory(c.segments[chain.ID]), c.checkChain(chain))
	t.endChain(chain.ID, func(now Chain) error {
		if now.Base != chain.Base {
			return nil // retention may have been at work
		}
		return fault
	})
	return nil
}

// checkHistory finds the segments of a cluster with this one's record: a clone of its machines, or itself before they were set back.
func (t *term) checkHistory(segments []segment) error {
	applied, _ := t.node.Applied()
	for _, s := range segments {
		entry, err := t.node.Entry(s.Index)
		if s.Index > applied || err == nil && markOf(entry) != s.mark {
			return fmt.Errorf("%s: %w", s.name(), errOtherHistory)
		}
	}
	return nil
}

func (c *catalog) checkChain(chain Chain) error {
	if chain.Base == 0 {
		return nil
	}
	i := slices.IndexFunc(c.labels, func(l label) bool { return l.chain == chain.ID && l.Index == chain.Base })
	if i < 0 {
		return errors.New("the label of the last backup is missing from the store")
	}
	if reached := c.reach(c.labels[i]); reached.Index < chain.Index {
		return fmt.Errorf("the segment after %v is missing from the store", reached)
	}
	return nil
}
