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

// term holds the backup work of this node during one Raft term as the leader. Its in-memory Record of the backups is
// authoritative, and is copied in the background to the replicated setting fsm.BackupRecordSetting. A backup can
// therefore be made, and its failure reported, even while the cluster cannot commit, and a late write of the record by
// the previous leader does no harm.
type term struct {
	*Schedule
	number  uint64
	series  string
	derived bool // this cluster was restored from a backup, or recovered from another cluster

	mayWrite atomic.Bool // this cluster may write to the backup destination, as term.survey or term.takeOver has last found

	saving chan struct{} // holds a token during term.save, so that a slow save cannot overwrite a later one

	mu            sync.Mutex
	record        Record
	completeUntil time.Time // latest time up to which the archive is known to contain every write
	archiveError  string
	surveyError   string
}

// lead makes backups, archives the log and replicates the backup Record while this node is the leader in the given Raft
// term. It returns when that leadership or ctx ends.
func (s *Schedule) lead(ctx context.Context, number uint64) {
	t := &term{Schedule: s, number: number, saving: make(chan struct{}, 1), completeUntil: time.Now()}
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
	// Save the backup record a last time. That succeeds only if the node is stopping while still the leader; otherwise
	// the next leader repeats the work that went unrecorded.
	t.save(last)
}

func (t *term) leads() bool { return t.node.LeaderTerm() == t.number }

// begin initializes the term from the replicated backup Record. It discards the parts of the Record that are out of
// date because the cluster id, the backup destination or the setting backup-log-every has changed.
func (t *term) begin() {
	cluster := t.node.Membership().ClusterID
	to := t.destination.Address("")
	origin, _ := t.node.Setting(fsm.RestoredFromSetting)
	t.series = seriesOfCluster(t.node, cluster)
	_, recoveries := status.Lineage(cluster)
	t.derived = origin != "" || recoveries > 0
	r := RecordOf(t.node)
	if r.Cluster != "" && r.Cluster != cluster {
		r = Record{To: r.To, Barred: r.Barred, Answered: r.Answered}
	}
	if r.To != "" && r.To != to { // the destination has changed, and needs a backup at once
		r.Former = cmp.Or(r.Name, r.Former)
		r.Name = ""
		r.Barred = false
		r.Redo = true
	}
	if t.LogEvery == 0 {
		r.endLogChain("a leader had no backup-log-every")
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

// save writes the in-memory backup Record to the replicated setting fsm.BackupRecordSetting, if the two differ.
func (t *term) save(ctx context.Context) error {
	select {
	case t.saving <- struct{}{}:
		defer func() { <-t.saving }()
	case <-ctx.Done():
		return ctx.Err()
	}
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

// watch examines the backup destination with term.survey once per watchInterval, until ctx ends. It retries a failed
// survey sooner if the log archiver is waiting for permission to write there.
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

// survey lists the top level of the destination and returns the file names. It updates mayWrite, and refuses other
// clusters' takeover claims if this cluster owns the destination. It returns an error if this cluster must not write
// there even after a takeover: see checkSeries.
func (t *term) survey(ctx context.Context) (names []string, err error) {
	before := t.get()
	names, err = t.destination.list(ctx, "", "")
	if err != nil {
		return nil, err
	}
	backups := backupFilesOf(names)
	key, refusal := t.checkSeries(backups)
	owns := false
	t.update(func(r *Record) {
		owns = r.owns(backups) && !r.Barred
		isListingCurrent := r.Name == before.Name && r.Pending == before.Pending && r.Follows == before.Follows
		if refusal != nil {
			t.mayWrite.Store(false)
		} else if isListingCurrent {
			t.mayWrite.Store(owns)
			t.noteChanges(r, names, key)
		}
	})
	if owns {
		// Refuse other clusters' claims to take over the destination even if this node cannot write backups, because a
		// refusal only says that the owning cluster is alive.
		err = t.refuseClaims(ctx, names)
	}
	return names, cmp.Or(refusal, err)
}

// noteChanges sets r.Redo, which makes a backup due, if the last backup has vanished, was encrypted with another key,
// or is not the newest in the destination. names is the destination's listing, and key is the fingerprint of this
// node's encryption key.
func (t *term) noteChanges(r *Record, names []string, key string) {
	gone := r.Name != "" && !slices.Contains(names, r.Name)
	if what := t.destination.Address(r.Name); gone && r.Lost.What != what {
		t.log.Error("the last verified backup is missing; making a new one", "file", what)
		r.Lost = Incident{time.Now().UTC(), what}
	}
	// Without a log archive, a backup record that has no fingerprint of the encryption key does not count as a change
	// of key, because release 0.1.0 records none.
	rekeyed := r.Key != key && (r.Key != "" || t.LogEvery > 0)
	if r.Pending == "" && (gone || rekeyed || !t.mayWrite.Load()) {
		r.Redo = true
	}
}

// checkSeries checks that this node may continue the destination's series of backups, and returns the fingerprint of
// the node's encryption key. It fails if the destination has backups of an unrelated cluster, or if the backups are
// encrypted and this node has no usable key.
func (t *term) checkSeries(backups []backupFile) (key string, err error) {
	// This cluster's backups must neither displace those of an unrelated one, nor become the latest among them.
	if e, found := foreign(backups, t.series); found {
		return "", fmt.Errorf("%s is a backup of another cluster: choose another backup-to", t.destination.Address(e.name))
	}
	_, recipient, err := t.destination.identities()
	if err == nil && recipient == nil && t.isEncrypted(backups) {
		err = fmt.Errorf("the backups in %s are encrypted, and this node has no backup-key-file: set it, or choose another backup-to",
			t.destination.Address(""))
	}
	return fingerprint(recipient), err
}

// isEncrypted reports whether the newest of the listed backups, or the last backup in the record, is encrypted. The
// record is consulted because this node may see an unshared folder that lacks the other nodes' backups.
func (t *term) isEncrypted(backups []backupFile) bool {
	last, _ := parseName(t.get().Name)
	return last.encrypted() || len(backups) > 0 && backups[0].encrypted()
}
