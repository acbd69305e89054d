package backups

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/health"
	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

// Node is the part of cluster.Node that a Schedule uses.
type Node interface {
	Settings
	Membership() status.Status
	LeaderTerm() uint64
	Read(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error)
	Write(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error)
	Snapshot(ctx context.Context) (*fsm.Snapshot, error)

	Applied() (index, snapshot uint64)
	Entry(index uint64) ([]byte, error)
	Flushes(after uint64) []fsm.Flush
	KeepLog(from func() uint64)
}

// Config configures the scheduled backups and the log archive. All nodes of a cluster need the same Config.
type Config struct {
	To       string        // destination: a directory, or s3://BUCKET/PREFIX
	Every    time.Duration // interval between backups; at least 1 s
	Keep     int           // number of backups to retain; at least 1
	LogEvery time.Duration // interval between uploads of the log; at least 1 s, or 0 to disable the archive
	Access

	// Restore holds the node's restore settings, as Restore.Settings returns them, unless there are none or they restore
	// all that To has. See first_start.go.
	Restore map[string]string
}

const (
	pollInterval     = 250 * time.Millisecond
	maxWatchInterval = 20 * time.Second
)

// watchInterval returns how often the leader lists the backup destination, to detect lost backups and other clusters'
// requests to take the destination over.
func (c Config) watchInterval() time.Duration {
	return min(c.Every.Round(time.Second), maxWatchInterval)
}

// auditInterval returns how often the leader checks the log archive for missing segments, and how often every node
// checks that it can see the last backup.
func (c Config) auditInterval() time.Duration { return 3 * c.watchInterval() }

// Schedule makes one backup per interval while its node is the leader, and archives the log between backups.
type Schedule struct {
	Config
	destination destination
	node        Node
	log         *slog.Logger
	poll        time.Duration // how often to check the leadership and for due work: pollInterval, except in TestMonthOfBackups

	term   atomic.Pointer[term]   // state of the current leadership term; nil unless this node is the leader
	unseen atomic.Pointer[string] // why this node cannot see the last backup, or "" if it can: see checkVisible
}

// NewSchedule validates c and returns a Schedule, without accessing the destination. log may be nil.
func NewSchedule(c Config, log *slog.Logger) (*Schedule, error) {
	switch {
	case c.Every < time.Second:
		return nil, fmt.Errorf("backup-every %v: want at least 1s", c.Every)
	case c.Keep < 1:
		return nil, fmt.Errorf("backup-keep %d: want at least 1", c.Keep)
	case c.LogEvery != 0 && c.LogEvery < time.Second:
		return nil, fmt.Errorf("backup-log-every %v: want at least 1s, or 0 for no archive", c.LogEvery)
	}
	c.S3.Log = log
	d, err := openDestination(c.To, c.Access)
	if err != nil {
		return nil, fmt.Errorf("backup-to: %w", err)
	}
	if _, _, err := d.identities(); err != nil {
		return nil, err
	}
	s := &Schedule{Config: c, destination: d, log: cmp.Or(log, slog.New(slog.DiscardHandler)), poll: pollInterval}
	s.unseen.Store(new(""))
	return s, nil
}

// stopTimeout bounds how long stopping a Schedule waits for work in progress, because a call to a hung network file
// system cannot be interrupted.
const stopTimeout = 5 * time.Second

// Start runs the schedule in the background until stop is called. Call it before any other method. On a leader, stop
// archives the last log entries, so call stop before stopping the node.
func (s *Schedule) Start(node Node) (stop func()) {
	s.node = node
	if s.LogEvery > 0 {
		node.KeepLog(func() uint64 { return s.Record().Log.Index }) // every node keeps unarchived entries, as it may lead next
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		var looking sync.WaitGroup
		looking.Go(func() { s.watchVisibility(ctx) })
		for ctxtime.Sleep(ctx, s.poll) {
			if number := node.LeaderTerm(); number != 0 {
				s.lead(ctx, number)
			}
		}
		looking.Wait()
	}()
	return sync.OnceFunc(func() {
		cancel()
		select {
		case <-done:
		case <-time.After(stopTimeout):
		}
	})
}

// Record returns the backup status as this node knows it. On the leader it includes changes that have not been
// replicated yet.
func (s *Schedule) Record() Record {
	if t := s.term.Load(); t != nil {
		return t.get()
	}
	return RecordOf(s.node)
}

// watchVisibility periodically calls checkVisible until ctx ends. It runs on every node, so that a node with an
// unshared folder or wrong credentials is noticed before it becomes the leader.
func (s *Schedule) watchVisibility(ctx context.Context) {
	var sought string
	next := time.Now()
	for ctxtime.Sleep(ctx, min(time.Second, s.Every/2)) {
		name := s.Record().Name
		if name == sought && time.Now().Before(next) {
			continue
		}
		sought = name
		why := errorText(s.checkVisible(ctx, name))
		before := s.unseen.Swap(&why)
		if why == "" {
			next = time.Now().Add(s.auditInterval())
			continue
		}
		next = time.Now().Add(s.watchInterval())
		if *before == "" && ctx.Err() == nil {
			s.log.Warn("this node cannot find the last backup", "error", why)
		}
	}
}

// checkVisible returns an error unless this node can read its key file, list the destination, and find the named backup
// or a later one there.
func (s *Schedule) checkVisible(ctx context.Context, name string) error {
	if _, _, err := s.destination.identities(); err != nil {
		return err
	}
	backups, err := s.destination.listBackups(ctx)
	sought, named := parseName(name)
	if err != nil || !named || slices.ContainsFunc(backups, func(e backupFile) bool { return e == sought || e.number > sought.number }) {
		return err
	}
	return fmt.Errorf("%s is not there: is the destination shared by all nodes, and does something else remove files?",
		s.destination.Address(name))
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return fmt.Sprintf("%.700s", err)
}

// Key returns the fingerprint of the key that this node would encrypt with, or "" if it has no key file or cannot read
// it.
func (s *Schedule) Key() string {
	_, recipient, _ := s.destination.identities()
	return fingerprint(recipient)
}

// Health returns this node's view of the backups and the log archive, for the cluster's health report.
func (s *Schedule) Health() *health.Backups {
	r := s.Record()
	b := &health.Backups{
		Every:     s.Every,
		Last:      r.At,
		Error:     r.Error,
		Unseen:    *s.unseen.Load(),
		Retention: r.Retention,
		Lost:      health.Incident(r.Lost),
	}
	if s.LogEvery == 0 {
		return b
	}
	b.Archive = &health.Archive{Every: s.LogEvery, Since: r.Log.Since, Until: r.Log.Time, Gap: health.Incident(r.Gap)}
	if t := s.term.Load(); t != nil {
		b.Archive.Lag, b.Archive.Error = t.archiveState()
	}
	return b
}
