package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

// term is the work of one leader. Its record is the truth, and the replicated one follows it: so a backup is made and its
// failure reported even while the cluster can commit nothing, and a late write of the previous leader does no harm.
type term struct {
	*Schedule
	number  uint64
	series  string
	derived bool // the cluster was restored or recovered

	mayWrite atomic.Bool // the last survey has found the series to be this cluster's

	mu           sync.Mutex
	record       Record
	complete     time.Time // the last moment up to which the archive had every write
	archiveError string
	surveyError  string
}

// lead returns when this node has ceased to lead in a term.
func (s *Schedule) lead(ctx context.Context, number uint64) {
	t := &term{Schedule: s, number: number, complete: time.Now()}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		for ctxtime.Sleep(ctx, t.poll) && t.leads() {
		}
		cancel()
	}()
	if err := s.catchUp(ctx); err != nil {
		s.log.Debug("backups postponed", "error", err)
		return
	}
	t.begin()
	s.term.Store(t)
	defer s.term.Store(nil)
	var running sync.WaitGroup
	running.Go(func() { t.watch(ctx) })
	running.Go(func() { t.backUp(ctx) })
	if s.LogEvery > 0 {
		running.Go(func() { t.archive(ctx) })
	}
	for ctxtime.Sleep(ctx, t.poll) {
		if err := t.save(ctx); err != nil {
			ctxtime.Sleep(ctx, saveTimeout)
		}
	}
	running.Wait()
	last, cancelLast := context.WithTimeout(context.WithoutCancel(ctx), lastSaveTimeout)
	defer cancelLast()
	t.save(last) // if the node stops while it leads; otherwise its successor repeats some work
}

func (t *term) leads() bool { return t.node.LeaderTerm() == t.number }

// begin takes over what still holds of the replicated record.
func (t *term) begin() {
	cluster := t.node.Membership().ClusterID
	to := t.destination.Address("")
	origin, _ := t.node.Setting(fsm.RestoredFromSetting)
	t.series = seriesOf(cmp.Or(origin, cluster))
	_, recoveries := status.Lineage(cluster)
	t.derived = origin != "" || recoveries > 0
	r := RecordOf(t.node)
	if r.Cluster != "" && r.Cluster != cluster {
		r = Record{To: r.To, Barred: r.Barred, Answered: r.Answered}
	}
	if r.To != "" && r.To != to { // the new destination needs a backup at once
		r.Former = cmp.Or(r.Name, r.Former)
		r.Name = ""
		r.Barred = false
		r.Redo = true
	}
	if t.LogEvery == 0 {
		r.endChain("a leader had no backup-log-every")
	}
	r.Cluster = cluster
	r.To = to
	r.Claims = false
	t.record = r
}

func (t *term) get() Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.record
}

func (t *term) update(change func(*Record)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change(&t.record)
}

const (
	saveTimeout     = 3 * time.Second
	lastSaveTimeout = 500 * time.Millisecond
)

var errDeposed = errors.New("this node has lost the leadership")

// save replicates the record, if it has changed.
func (t *term) save(ctx context.Context) error {
	if !t.leads() {
		return errDeposed
	}
	text := encodeJSON(t.get())
	if replicated, _ := t.node.Setting(fsm.BackupRecordSetting); replicated == text {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	return t.set(ctx, fsm.BackupRecordSetting, text)
}

// watch surveys the destination at intervals, and sooner while the archive waits for that.
func (t *term) watch(ctx context.Context) {
	for {
		_, err := t.survey(ctx)
		t.mu.Lock()
		t.surveyError = errorText(err)
		t.mu.Unlock()
		wait := t.watchInterval()
		if err != nil && !t.mayWrite.Load() && t.LogEvery > 0 {
			wait = min(wait, t.LogEvery)
		}
		if !ctxtime.Sleep(ctx, wait) {
			return
		}
	}
}

// survey lists the destination, and returns the names at its top. It fails if this cluster must not write there whatever it
// claims. It also answers the claims of others.
func (t *term) survey(ctx context.Context) (names []string, err error) {
	before := t.get()
	names, err = t.destination.list(ctx, "", "")
	if err != nil {
		return nil, err
	}
	entries := entriesOf(names)
	key, refusal := t.checkSeries(entries)
	owns := false
	t.update(func(r *Record) {
		owns = r.owns(entries) && !r.Barred
		isListingCurrent := r.Name == before.Name && r.Pending == before.Pending && r.Follows == before.Follows
		if refusal != nil {
			t.mayWrite.Store(false)
		} else if isListingCurrent {
			t.mayWrite.Store(owns)
			t.noteChanges(r, names, key)
		}
	})
	if owns { // also if this node cannot write, for the cluster lives
		err = t.refuseClaims(ctx, names)
	}
	return names, cmp.Or(refusal, err)
}

// noteChanges makes a backup due if the last one is gone, has another key, or is no longer the newest.
func (t *term) noteChanges(r *Record, names []string, key string) {
	gone := r.Name != "" && !slices.Contains(names, r.Name)
	if what := t.destination.Address(r.Name); gone && r.Lost.What != what {
		t.log.Error("the last verified backup is missing; making a new one", "file", what)
		r.Lost = Incident{time.Now().UTC(), what}
	}
	rekeyed := r.Key != key && (r.Key != "" || t.LogEvery > 0) // release 0.1.0 records no key
	if r.Pending == "" && (gone || rekeyed || !t.mayWrite.Load()) {
		r.Redo = true
	}
}

// checkSeries returns the fingerprint of this node's key, if it may continue the backups.
func (t *term) checkSeries(entries []entry) (key string, err error) {
	// Most likely this cluster has started empty by mistake, and must neither displace the backups nor become the latest.
	if e, found := foreign(entries, t.series); found {
		return "", fmt.Errorf("%s is a backup of another cluster: start a new cluster from it with restore-from, or choose another backup-to",
			t.destination.Address(e.name))
	}
	_, recipient, err := t.destination.identities()
	if err == nil && recipient == nil && t.isEncrypted(entries) {
		err = fmt.Errorf("the backups in %s are encrypted, and this node has no backup-key-file: set it, or choose another backup-to",
			t.destination.Address(""))
	}
	return fingerprint(recipient), err
}

// isEncrypted reports whether the series is. The record counts too, since this node may see a folder of its own.
func (t *term) isEncrypted(entries []entry) bool {
	last, _ := parseName(t.get().Name)
	return last.encrypted() || len(entries) > 0 && entries[0].encrypted()
}
