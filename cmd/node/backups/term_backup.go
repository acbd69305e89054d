package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

const (
	retryAfter = time.Minute // wait after a failed backup; Config.Every is used if it is shorter
	clockSlack = time.Minute // how far the previous leader's clock may have been ahead of this node's
)

// isDue reports whether a backup should be made: the current interval has none, an earlier attempt is unfinished or has
// failed, Record.Redo is set, or the log archive lacks its first backup. Intervals are aligned to UTC, so that all
// nodes agree on them. A backup dated in the future was made under a wrong clock and does not count, so that it cannot
// suspend the schedule.
func (c Config) isDue(r Record, now time.Time) bool {
	isOwed := r.Pending != "" || r.Redo || r.Error != ""
	archiveLacksBase := c.LogEvery > 0 && r.Log.Base == 0
	isCurrent := !r.At.Before(now.Truncate(c.Every)) && !r.At.After(now.Add(clockSlack))
	return isOwed || archiveLacksBase || !isCurrent
}

// backUp makes a backup whenever one is due or requested, records the outcome and applies retention. It runs until ctx
// or the leadership ends.
func (t *term) backUp(ctx context.Context) {
	notBefore := time.Now() // earliest time for the next scheduled attempt; an operator's request ignores it
	for {
		request, r := t.request(), t.get()
		asked := request.Number > r.Answered
		due := t.isDue(r, time.Now()) && !time.Now().Before(notBefore)
		if asked || due {
			began := time.Now()
			err := t.attempt(ctx, asked, asked && request.TakeOver)
			if ctx.Err() != nil || !t.leads() {
				return
			}
			t.update(func(r *Record) {
				r.Error = errorText(err)
				r.Answered = max(r.Answered, request.Number)
			})
			t.save(ctx) // if this fails, Schedule.lead saves the record a moment later
			if err != nil {
				t.log.Error("backup failed", "error", err)
				notBefore = time.Now().Add(min(retryAfter, t.Every))
			} else {
				// Pause after a successful backup too. If the destination is too slow for the log archive, a new backup
				// is due again and again, and they would otherwise run back to back.
				notBefore = time.Now().Add(min(retryAfter, time.Since(began)))
				t.prune(ctx)
			}
		}
		if !ctxtime.Sleep(ctx, t.poll) {
			return
		}
	}
}

func (t *term) attempt(ctx context.Context, asked, insist bool) error {
	if t.get().Pending != "" { // an earlier attempt was interrupted, perhaps after its upload had finished
		if err := t.confirm(ctx); err != nil && t.get().Pending != "" {
			return err
		}
		if !asked && !t.isDue(t.get(), time.Now()) {
			return nil
		}
	}
	last, err := t.prepare(ctx, insist)
	if err != nil {
		return err
	}
	if err := t.write(ctx, last+1); err != nil {
		return err
	}
	return t.confirm(ctx)
}

// prepare makes sure that this cluster owns the destination, taking it over if necessary, and returns the highest
// backup number used so far. If insist is set, it attempts a takeover even if an earlier one was refused.
func (t *term) prepare(ctx context.Context, insist bool) (last int, err error) {
	names, err := t.survey(ctx)
	if err != nil {
		return 0, err
	}
	backups := backupFilesOf(names)
	if t.mayWrite.Load() {
		err = t.audit(ctx) // the backup must not join a log chain that is broken, or that a clone of the cluster has written to
	}
	if err == nil && !t.mayWrite.Load() {
		err = t.takeOver(ctx, insist)
	}
	if err == nil {
		err = t.noteRestoreSettings(ctx, names)
	}
	if err != nil {
		return 0, err
	}
	for _, name := range names {
		if m := unfinished.FindStringSubmatch(name); m != nil && backupFileName.MatchString(m[1]) {
			t.destination.remove(ctx, name) // removing an unfinished backup file only frees space, so a failure is harmless
		}
	}
	r := t.get()
	for _, e := range append(backups, backupFilesOf([]string{r.Name, r.Follows})...) {
		last = max(last, e.number)
	}
	return last, nil
}

// write makes one backup: it takes a snapshot, stores a label (a file whose name records the backup's log position),
// records the backup as pending, and uploads it. If the archive is enabled and has no log chain, the backup begins one.
func (t *term) write(ctx context.Context, number int) error {
	_, recipient, err := t.destination.identities()
	if err != nil {
		return err
	}
	snapshot, err := t.node.Snapshot(ctx)
	if err != nil {
		return fmt.Errorf("take a snapshot: %w", err)
	}
	defer snapshot.Release()
	before := t.get()
	l := label{logChain: noLogChain, Position: Position{snapshot.Index(), timeOf(snapshot.Clock())}, watchInterval: t.watchInterval(), first: before.Lacks}
	l.backup, _ = parseName(nameOf(t.series, number, time.Now(), snapshot.Keys(), recipient != nil))
	content := snapshot.WriteBackup
	if t.LogEvery > 0 {
		l.logChain = cmp.Or(before.Log.ID, randomID())
		content = snapshot.WriteBase
	}
	if err := t.destination.putMarker(ctx, l.name()); err != nil {
		return err
	}
	t.update(func(r *Record) {
		r.Pending = l.backup.name
		r.Key = fingerprint(recipient)
		r.Redo = false
		if before.Log.ID == "" && l.logChain != noLogChain {
			r.Log = Chain{ID: l.logChain, Position: l.Position}
		}
		if r.Log.ID == l.logChain {
			r.Log.PendingBase = l.Index
		}
	})
	err = t.save(ctx)
	if errors.Is(err, errDeposed) || errors.Is(err, outbox.ErrClosed) || ctx.Err() != nil {
		// This node is deposed or stopping, so do not upload: the next leader would mistake an unrecorded backup for
		// another cluster's. That leader makes the backup instead.
		return err
	}
	if err != nil { // upload the backup even if its record cannot be committed: this node's memory may be the last copy of the data
		t.log.Warn("the cluster cannot commit the record of this backup; making it anyway", "error", err)
	}
	return t.destination.write(ctx, l.backup.name, content, recipient)
}

// confirm reads the pending backup back and, if it is intact, records it as the last verified backup. If the backup is
// missing or unusable, confirm abandons it and returns an error. After a transient error of the store, the backup stays
// pending.
func (t *term) confirm(ctx context.Context) error {
	e, _ := parseName(t.get().Pending)
	size, err := t.check(ctx, e)
	switch {
	case err == nil:
		t.update(func(r *Record) {
			r.Former = r.Name
			r.Name, r.At, r.Bytes = e.name, e.at, size
			r.Error = ""
			r.Pending = ""
			r.Follows, r.Lacks = "", false
			r.Log.Base = cmp.Or(r.Log.PendingBase, r.Log.Base)
			r.Log.PendingBase = 0
		})
		t.log.Info("backup verified", "file", t.destination.Address(e.name), "keys", e.keys, "bytes", size)
		return nil
	case errors.Is(err, fs.ErrNotExist), !isRefused(err) && t.destination.lacks(ctx, e.name):
	case errors.Is(err, errEncrypted), errors.Is(err, errWrongKey):
		// keep the backup that this node cannot decrypt: another leader wrote it with a different key
	case !isRefused(err):
		return err
	default:
		if failed := t.destination.remove(ctx, e.name); failed != nil {
			err = fmt.Errorf("%w; %w", err, failed) // the unusable backup file remains, but the next backup gets a higher number
		}
	}
	t.update(func(r *Record) {
		r.Pending, r.Log.PendingBase = "", 0
		r.Former = e.name
		r.Redo = true
	})
	return err
}

func (t *term) check(ctx context.Context, e backupFile) (size int64, err error) {
	if e.name == "" {
		return 0, fmt.Errorf("the pending backup has no valid name: %w", fs.ErrNotExist)
	}
	return t.destination.read(ctx, e.name, func(plain io.Reader) error {
		keys, err := fsm.CheckBackup(plain)
		if err == nil && keys != e.keys {
			return fsm.ErrDamagedBackup
		}
		return err
	})
}

// prune applies retention after a successful backup. It records a failure in Record.Retention instead of Record.Error,
// because the backup itself is good.
func (t *term) prune(ctx context.Context) {
	left, err := t.destination.prune(ctx, t.get().Name, t.Config)
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		t.log.Warn("removing old backups failed", "error", err)
	}
	t.update(func(r *Record) {
		r.Retention = errorText(err)
		if left != nil && r.Log.Base != 0 {
			r.Log.Since = left.unbrokenSince().Time
		}
	})
}
