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

// A cluster that finds a backup which it has not made must not simply continue the series: it may be a copy, restored with the
// settings of a cluster that is alive. So it writes a claim and waits. A leader that owns the series answers each claim that
// it sees with a refusal, and that bars the claimant until an operator has it claim again.

// claimSlack is what a claimant waits beyond two of the writer's intervals, for an election or a slow listing.
const claimSlack = 5 * time.Second

func (t *term) errBarred() error {
	return fmt.Errorf("another cluster writes its backups to %s, and this one is its copy or was replaced by it. Choose another backup-to, "+
		"or stop that cluster and run holdfast backups now --take-over", t.destination.Address(""))
}

// takeOver makes this cluster the writer of the series, unless another one lives. Unless an operator insists, it does not ask twice.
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
		r.endChain("another cluster may have written " + newest.backup.name)
	})
	defer t.update(func(r *Record) { r.Claims = false })
	// A writer of release 0.1.0 answers no claim, but has shown that it lives if it has followed this cluster's backup.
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
	c, err = t.destination.catalog(ctx) // the archive may have grown until its writer ended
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

// claim reports whether another cluster has refused, or has made a backup meanwhile, as one of release 0.1.0 can only.
func (t *term) claim(ctx context.Context, newest label) (refused bool, err error) {
	name := newClaim()
	wait := 2*newest.watch + claimSlack
	t.log.Info("another cluster wrote the newest backup; waiting to see whether it still runs before taking over the destination",
		"file", t.destination.Address(newest.backup.name), "wait", wait)
	defer func() { // retention removes what is left
		t.destination.remove(ctx, name)
		t.destination.remove(ctx, name+refusedSuffix)
	}()
	if err := t.destination.touch(ctx, name); err != nil {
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
		entries := entriesOf(names)
		if slices.Contains(names, name+refusedSuffix) || len(entries) > 0 && entries[0].number > newest.backup.number {
			return true, nil
		}
	}
	return false, nil
}

// refuseClaims answers those among some names that have no answer.
func (t *term) refuseClaims(ctx context.Context, names []string) error {
	for _, name := range names {
		if !claimName.MatchString(name) || strings.HasSuffix(name, refusedSuffix) || slices.Contains(names, name+refusedSuffix) {
			continue
		}
		if err := t.catchUp(ctx); err != nil || !t.leads() { // the claim may be that of this cluster's next leader
			return cmp.Or(err, errDeposed)
		}
		t.log.Warn("another cluster has the same backup-to; refusing to let it take over the destination", "file", t.destination.Address(name))
		if err := t.destination.touch(ctx, name+refusedSuffix); err != nil {
			return err
		}
	}
	return nil
}
