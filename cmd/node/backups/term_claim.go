package backups

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/internal/ctxtime"
)

// This file keeps two clusters from writing to one destination. A cluster that finds that another cluster made the
// newest backup must not simply continue the series, because it may be a copy that was restored with the settings of a
// cluster that is still running. It therefore writes a claim file and waits. The leader of the cluster that owns the
// destination answers each claim with a refusal file. A refusal bars the claimant until an operator tells it to claim
// again; without a refusal, the claimant takes over. See docs/internals/transfer.md#ownership.

// claimSlack is the margin in a takeover: a cluster waits for a refusal of its claim for two of the owner's watch
// intervals (see Config.watchInterval) plus claimSlack. The margin allows for an election or a slow listing.
const claimSlack = 5 * time.Second

func (t *term) errBarred() error {
	return fmt.Errorf("another cluster writes its backups to %s, and this one is its copy or was replaced by it. Choose another backup-to, "+
		"or stop that cluster and run holdfast backups now --take-over", t.destination.Address(""))
}

// takeOver makes this cluster the owner of the destination, unless the cluster that wrote the newest backup is still
// running and refuses. After a refusal, later calls fail at once unless insist is set, which happens at an operator's
// request.
func (t *term) takeOver(ctx context.Context, insist bool) error {
	if t.get().Barred && !insist {
		return t.errBarred()
	}
	c, err := t.destination.catalog(ctx)
	if err != nil {
		return err
	}
	if t.get().owns(c.backups) {
		t.update(func(r *Record) { r.Barred, r.Cloned = false, false })
		return nil
	}
	newest, labelled := c.label(c.backups[0])
	t.update(func(r *Record) {
		r.Claims = true
		r.endLogChain("another cluster may have written " + newest.backup.name)
	})
	defer t.update(func(r *Record) { r.Claims = false })
	// A cluster of release 0.1.0 writes no labels and answers no claims. If it has made a backup after this cluster's
	// last backup, it is evidently running, which counts as a refusal.
	last, _ := parseName(t.get().Name)
	refused := !insist && !labelled && t.derived && last.name != "" && newest.backup.number > last.number
	if !refused {
		refused, err = t.claim(ctx, newest)
		if err != nil {
			return err
		}
	}
	if refused {
		t.update(func(r *Record) { r.Barred = true })
		return t.errBarred()
	}
	c, err = t.destination.catalog(ctx) // list again: the previous owner may have archived more before it stopped
	if err != nil {
		return err
	}
	note := NoteOf(t.node)
	lacks := note.Backup != newest.backup.name || note.Index < c.reach(newest).Index
	t.update(func(r *Record) {
		r.Follows, r.Lacks = newest.backup.name, lacks
		r.Barred, r.Cloned = false, false
	})
	t.mayWrite.Store(true)
	t.log.Info("took over the backup destination", "after", t.destination.Address(newest.backup.name), "exempt-from-retention", lacks)
	return nil
}

// claim writes a takeover claim to the destination and waits for an answer. It reports true if another cluster has
// refused the claim, or has made a backup meanwhile. A new backup counts as a refusal because a cluster of release
// 0.1.0 does not answer claims.
func (t *term) claim(ctx context.Context, newest label) (refused bool, err error) {
	name := newClaim()
	wait := 2*newest.watchInterval + claimSlack
	t.log.Info("another cluster wrote the newest backup; waiting to see whether it still runs before taking over the destination",
		"file", t.destination.Address(newest.backup.name), "wait", wait)
	defer func() { // remove the claim file and any refusal file; if that fails, retention removes them later
		t.destination.remove(ctx, name)
		t.destination.remove(ctx, name+refusedSuffix)
	}()
	if err := t.destination.putMarker(ctx, name); err != nil {
		return false, err
	}
	for deadline := time.Now().Add(wait); time.Now().Before(deadline); {
		if !ctxtime.Sleep(ctx, time.Second) {
			return false, ctx.Err()
		}
		names, err := t.destination.list(ctx, "", "")
		if err != nil {
			return false, err
		}
		backups := backupFilesOf(names)
		if slices.Contains(names, name+refusedSuffix) || len(backups) > 0 && backups[0].number > newest.backup.number {
			return true, nil
		}
	}
	return false, nil
}

// refuseClaims writes a refusal for each takeover claim among the listed names that has none yet.
func (t *term) refuseClaims(ctx context.Context, names []string) error {
	for _, name := range names {
		if !claimName.MatchString(name) || strings.HasSuffix(name, refusedSuffix) || slices.Contains(names, name+refusedSuffix) {
			continue
		}
		if err := t.catchUp(ctx); err != nil || !t.leads() {
			// A deposed leader must not refuse a takeover claim, because the claim may come from its own cluster's new
			// leader.
			return cmp.Or(err, errDeposed)
		}
		t.log.Warn("another cluster has the same backup-to; refusing to let it take over the destination", "file", t.destination.Address(name))
		if err := t.destination.putMarker(ctx, name+refusedSuffix); err != nil {
			return err
		}
	}
	return nil
}
