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
	maxArchiveRetry    = 5 * time.Second
	lastSegmentTimeout = 2 * time.Second // time allowed for a leader's final upload at the end of its term
	// flushDelay is the interval between uploads, in place of Config.LogEvery, when the next segment contains a FLUSHDB
	// or FLUSHALL, or the marker of an undo. It is short because an operator may be waiting.
	flushDelay = time.Second
)

// archiver copies the leader's applied log entries to the destination, so that a restore can replay them on a backup
// and stop at any entry. It reads the entries from the node's log after they are applied, so no client waits for an
// upload. It buffers one segment (one uploaded file) at most; while that cannot be stored, later entries wait in the
// Raft log.
//
// A replay is correct only if it skips no entry and mixes no two histories. But the destination offers only put, get,
// list and delete, files can vanish, and a restored or cloned cluster reuses the log indexes of the original. Segments
// are therefore grouped into log chains. A log chain is an unbroken run of segments with a random id. It begins at a
// backup, and each backup's label file names the log chain that can be replayed on it. The invariants are:
//
//  1. Record.Log, the position of the archive, advances only after a segment has been uploaded, read back and given its
//     end marker. Otherwise a failed upload would leave a hole behind that position. The leader advances it in memory
//     and replicates it in the background (see term).
//  2. Every node keeps its Raft log from that position on, as far as the log's size limit allows
//     (cluster.Node.KeepLog). Otherwise a new leader could not resume without a gap. It may upload some entries again;
//     the overlap is harmless, because committed entries are the same on all nodes.
//  3. A log chain ends permanently when the leader's log lacks an entry to archive, when audit finds a segment or label
//     missing, or when another cluster has written to the destination. The next backup is then due, and begins a log
//     chain with a new id. Otherwise one id could span a gap or two histories.
//  4. Clones of a cluster's machines share the log chain's id. So a segment's name has the checksum of its last entry,
//     and its content has that of the preceding entry. A leader compares the names with its own log (checkHistory), and
//     a replay checks that each segment continues the last applied entry (State.isContinuedBy). Otherwise a restore
//     could mix the clones' writes.
//  5. After each segment the leader writes an end marker, a small file that names the segment, advances the position,
//     and then removes the previous marker. Otherwise a log chain that has lost its last segments would look complete,
//     and a restore would silently return an older state. A restore cannot detect that the last segments and their
//     marker have vanished together.
//  6. A leader archives only while its cluster owns the destination (term.mayWrite; see term.takeOver). Otherwise a
//     copy of a running cluster could displace the history of the original.
//
// TestMissingPieceEndsTheLogChain guards rule 3, TestClonesDoNotMixTheirHistories rules 4 and 6, and
// TestNoSilentOlderState rule 5. See docs/internals/transfer.md#chains.
type archiver struct {
	*term
	encoder    *zstd.Encoder
	draft      *draft    // segment being filled or uploaded; nil between segments, or without a log chain
	lastSealed time.Time // when the last stored segment was sealed
	sealed     time.Time // when the current draft was sealed
	audited    time.Time
	lastEnd    string // file name of the last stored segment's end marker
}

// archive uploads log segments until ctx ends with the leader's term. It then tries to upload the remaining entries,
// because the whole cluster may be shutting down.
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
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastSegmentTimeout)
	defer cancel()
	if err := a.finish(ctx); err != nil {
		t.log.Warn("could not archive this leader's last entries; the next leader will", "error", err)
	}
}

// finish uploads the entries that were applied before the call. It does not wait for later entries, because clients may
// still be writing.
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

// archiveState returns the archive's lag, which is the time since it last contained every write, and the error that
// causes the lag, if one is known.
func (t *term) archiveState() (lag time.Duration, why string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	why = t.archiveError
	if !t.mayWrite.Load() || t.record.Log.Base == 0 {
		why = cmp.Or(t.surveyError, t.record.Error, why)
	}
	return time.Since(t.completeUntil), why
}

// advance audits the archive if an audit is due, and then fills and uploads segments until no more are due.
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

// skipOrEnd handles an entry that is missing from this node's log; cause is the error from reading it. If this node
// caught up through a snapshot, the previous leader may have archived the entry without recording that. skipOrEnd
// therefore waits for that leader's final upload, and resumes from a later end marker if there is one. If there is
// none, the archive has a gap and the log chain ends.
func (a *archiver) skipOrEnd(ctx context.Context, cause error) error {
	ctxtime.Sleep(ctx, lastSegmentTimeout)
	names, err := a.destination.list(ctx, labelFolder, "")
	if err != nil {
		return err
	}
	ends := catalogOf(names).ends
	d := a.draft
	a.draft = nil
	a.update(func(r *Record) {
		for _, end := range ends {
			if r.Log.ID == d.logChain && end.logChain == d.logChain && end.Index > max(d.Index, r.Log.Index) {
				r.Log.Position, r.Log.Mark = end.Position, end.checksum
				cause = nil
			}
		}
	})
	a.audited = time.Time{} // forces an audit, which checks that no segment before the new position is missing
	a.endLogChain(d.logChain, func(Chain) error { return cause })
	return nil
}

func (a *archiver) noteComplete(at time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.record.Log.Base != 0 {
		a.completeUntil = at
	}
}

// fill appends newly applied log entries to the draft until it is full, and starts a draft if there is none. It drops
// the draft if there is no log chain, or if this cluster does not own the destination.
func (a *archiver) fill() error {
	logChain := a.get().Log
	if logChain.ID == "" || !a.mayWrite.Load() {
		a.draft = nil
		return nil
	}
	if a.draft == nil || a.draft.logChain != logChain.ID {
		a.draft = newDraft(a.encoder, logChain.ID, logChain.Index, logChain.Mark)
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

// isDue reports whether the draft should be uploaded now. A draft with only housekeeping entries (no client writes)
// waits for the next write, unless it is full or a Raft snapshot covers some of its entries: a node that receives that
// snapshot would lack those entries when it becomes the leader.
func (a *archiver) isDue() bool {
	d := a.draft
	_, snapshot := a.node.Applied()
	inSnapshot := d.Index > d.after && snapshot > d.after
	since := time.Since(a.lastSealed)
	writesDue := d.writes && since >= a.LogEvery-a.poll/2
	undoDue := (d.flushes || d.isAwaited) && since >= flushDelay
	return d.sealed || d.full() || inSnapshot || writesDue || undoDue
}

// store uploads the draft. It advances the archive's position in the record only after it has read the segment back and
// written its end marker.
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
	// A bucket with object lock refuses to overwrite a file that an earlier attempt has stored, so success is decided
	// by reading the file back and not by the result of the upload.
	refusal := a.destination.putBytes(ctx, d.name(), file.Bytes())
	if _, err := a.destination.read(ctx, d.name(), d.compare); err != nil {
		return cmp.Or(refusal, err)
	}
	if refusal := a.destination.putMarker(ctx, d.endName()); refusal != nil {
		if _, err := a.destination.read(ctx, d.endName(), func(io.Reader) error { return nil }); err != nil {
			return refusal
		}
	}
	a.update(func(r *Record) {
		if r.Log.ID == d.logChain {
			r.Log.Position, r.Log.Mark = d.Position, d.checksum
		}
	})
	if !d.full() {
		a.noteComplete(a.sealed)
	}
	if a.lastEnd != "" {
		a.destination.remove(ctx, a.lastEnd) // if this fails, retention removes the old end marker later
	}
	a.draft = nil
	a.lastSealed = a.sealed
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

// endLogChain ends the log chain with the given id, if it is still the current log chain and the callback fault returns
// an error for it. If the error is errOtherHistory, a clone of this cluster has written to the log chain and may still
// be running. This cluster then stops writing until it has taken over the destination again.
func (t *term) endLogChain(id string, fault func(Chain) error) {
	t.update(func(r *Record) {
		err := fault(r.Log)
		if r.Log.ID != id || err == nil {
			return
		}
		t.log.Error("the archive has a gap; starting again from a new backup", "after", r.Log.Time, "error", err)
		r.endLogChain(err.Error())
		if errors.Is(err, errOtherHistory) {
			r.Cloned = true
			t.mayWrite.Store(false)
		}
	})
}

// audit lists the current log chain, and ends it if the label of its last backup or a later segment is missing, or if
// it has a segment that this cluster did not write.
func (t *term) audit(ctx context.Context) error {
	logChain := t.get().Log
	if logChain.ID == "" {
		return nil
	}
	labels, err := t.destination.list(ctx, labelFolder, labelFolder+"holdfast-")
	if err != nil {
		return err
	}
	segments, err := t.destination.list(ctx, logFolder, segmentsFrom(logChain.ID, logChain.Base))
	if err != nil {
		return err
	}
	if err := t.catchUp(ctx); err != nil {
		return err
	}
	// The listing also includes the log chains whose ids sort later, which may have days of segments. Drop their names
	// before parsing.
	segments = slices.DeleteFunc(segments, func(name string) bool { return !strings.HasPrefix(name, logFolder+logChain.ID) })
	c := catalogOf(slices.Concat(labels, segments))
	fault := cmp.Or(t.checkHistory(c.segments[logChain.ID]), c.checkLogChain(logChain))
	t.endLogChain(logChain.ID, func(now Chain) error {
		if now.Base != logChain.Base {
			return nil // a backup was verified meanwhile, so retention may have removed files during the listing
		}
		return fault
	})
	return nil
}

// checkHistory returns errOtherHistory if a segment does not match this node's log. Such a segment was written by a
// cluster with the same backup record: a clone of this cluster's machines, or this cluster before its machines were
// reverted to an earlier state.
func (t *term) checkHistory(segments []segment) error {
	applied, _ := t.node.Applied()
	for _, s := range segments {
		entry, err := t.node.Entry(s.Index)
		if s.Index > applied || err == nil && entryChecksum(entry) != s.checksum {
			return fmt.Errorf("%s: %w", s.name(), errOtherHistory)
		}
	}
	return nil
}

// checkLogChain returns an error if the catalog lacks the label of the log chain's last verified backup, or a segment
// between that backup and the recorded end of the archive.
func (c *catalog) checkLogChain(logChain Chain) error {
	if logChain.Base == 0 {
		return nil
	}
	i := slices.IndexFunc(c.labels, func(l label) bool { return l.logChain == logChain.ID && l.Index == logChain.Base })
	if i < 0 {
		return errors.New("the label of the last backup is missing from the store")
	}
	if reached := c.reach(c.labels[i]); reached.Index < logChain.Index {
		return fmt.Errorf("the segment after %v is missing from the store", reached)
	}
	return nil
}
