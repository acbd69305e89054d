package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
)

// Node is what a schedule needs of a cluster.Node.
type Node interface {
	Membership() status.Status
	Setting(name string) (string, bool)
	Read(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error)
	Write(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error)
	Snapshot(ctx context.Context) (*fsm.Snapshot, error)
}

// Config describes the scheduled backups. Every node needs the same.
type Config struct {
	To    string        // a directory, or s3://BUCKET/PREFIX
	Every time.Duration // at least 1 s
	Keep  int           // at least 1
	Access
}

const (
	pollInterval = 250 * time.Millisecond
	retryAfter   = time.Minute // or Config.Every, if that is shorter
	clockSlack   = time.Minute // how far the previous leader's clock may have been ahead
)

// Schedule makes one backup in each interval while its node leads.
type Schedule struct {
	Config
	archive archive
	node    Node
	log     *slog.Logger
}

// NewSchedule checks a configuration, without touching the location.
func NewSchedule(c Config, log *slog.Logger) (*Schedule, error) {
	switch {
	case c.Every < time.Second:
		return nil, fmt.Errorf("backup-every %v: want at least 1s", c.Every)
	case c.Keep < 1:
		return nil, fmt.Errorf("backup-keep %d: want at least 1", c.Keep)
	}
	store, err := openStore(c.To, c.Access)
	if err != nil {
		return nil, fmt.Errorf("backup-to: %w", err)
	}
	s := &Schedule{Config: c, archive: archive{store, c.KeyFile}, log: log}
	if _, _, err := s.archive.identities(); err != nil {
		return nil, err
	}
	return s, nil
}

// stopTimeout bounds the wait for an attempt to end. Nothing interrupts a call to a hung network file system.
const stopTimeout = 5 * time.Second

// Start runs the schedule until stop is called. It must precede Record.
func (s *Schedule) Start(node Node) (stop func()) {
	s.node = node
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for sleep(ctx, pollInterval) {
			if s.isDue(s.Record(), time.Now()) && s.leads() && s.turn(ctx) != nil {
				sleep(ctx, min(retryAfter, s.Every))
			}
		}
	}()
	return func() {
		cancel()
		select {
		case <-done:
		case <-time.After(stopTimeout):
		}
	}
}

// sleep reports whether ctx is still alive.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

func (s *Schedule) leads() bool {
	m := s.node.Membership()
	return m.LeaderID == m.NodeID
}

// isDue reports whether the present interval lacks a backup. Intervals are aligned to UTC, so that all nodes agree on them.
// A backup from the future was made under a wrong clock, and must not suspend the schedule.
func (s *Schedule) isDue(r Record, now time.Time) bool {
	return r.Pending != "" || r.At.Before(now.Truncate(s.Every)) || r.At.After(now.Add(clockSlack))
}

// turn makes a backup if one is due, and records a failure. It gives up, without an error, when this node ceases to lead.
func (s *Schedule) turn(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		for sleep(ctx, pollInterval) && s.leads() {
		}
		cancel()
	}()
	// A read waits until the cluster has formed, and until this node has applied what the previous leader recorded.
	if _, err := s.node.Read(ctx, []fsm.Call{{Args: [][]byte{[]byte("DBSIZE")}}}, 0); err != nil {
		s.log.Debug("backup postponed", "error", err)
		return nil
	}
	r := s.Record()
	err := s.attempt(ctx, &r)
	if err == nil || ctx.Err() != nil || !s.leads() {
		return nil
	}
	r.Error = fmt.Sprintf("%.500s", err)
	s.log.Error("backup failed", "error", errors.Join(err, s.save(ctx, r)))
	return err
}

// attempt keeps r up to date with what it does.
func (s *Schedule) attempt(ctx context.Context, r *Record) error {
	if r.Pending != "" { // an earlier attempt was interrupted, perhaps after its upload
		if err := s.confirm(ctx, r); err != nil && r.Pending != "" {
			return err
		}
	}
	if s.isDue(*r, time.Now()) {
		if err := s.write(ctx, r); err != nil {
			return err
		}
		if err := s.confirm(ctx, r); err != nil {
			return err
		}
	}
	if *r == s.Record() {
		return nil
	}
	if err := s.save(ctx, *r); err != nil {
		return err
	}
	return s.prune(ctx)
}

func (s *Schedule) series() string {
	first, _ := s.node.Setting(fsm.RestoredFromSetting)
	return seriesOf(cmp.Or(first, s.node.Membership().ClusterID))
}

// own lists the backups. It fails if some are another cluster's: most likely this one has started empty by mistake, and
// must neither displace them nor become the latest.
func (s *Schedule) own(ctx context.Context) ([]entry, error) {
	entries, err := s.archive.entries(ctx)
	if e, found := foreign(entries, s.series()); found {
		return nil, fmt.Errorf("%s is a backup of another cluster: start a new cluster from it with restore-from, or choose another backup-to",
			s.archive.address(e.name))
	}
	return entries, err
}

// write stores a new backup as r.Pending.
func (s *Schedule) write(ctx context.Context, r *Record) error {
	_, recipient, err := s.archive.identities()
	if err != nil {
		return err
	}
	entries, err := s.own(ctx)
	if err != nil {
		return err
	}
	last, _ := parseName(r.Name)
	if len(entries) > 0 && entries[0].number > last.number {
		last = entries[0]
	}
	snapshot, err := s.node.Snapshot(ctx)
	if err != nil {
		return fmt.Errorf("take a snapshot: %w", err)
	}
	defer snapshot.Release()
	r.Pending = nameOf(s.series(), last.number+1, time.Now(), snapshot.Keys(), recipient != nil)
	if err := s.save(ctx, *r); err != nil {
		return err
	}
	return s.archive.write(ctx, r.Pending, snapshot, recipient)
}

// confirm reads r.Pending back and makes it the last backup. If it is missing or bad, it is dropped, with an error. It stays
// pending if the store cannot tell.
func (s *Schedule) confirm(ctx context.Context, r *Record) error {
	e, ok := parseName(r.Pending)
	if !ok {
		r.Pending = ""
		return errors.New("the pending backup has no valid name")
	}
	size, err := s.archive.read(ctx, e.name, func(plain io.Reader) error {
		keys, err := fsm.CheckBackup(plain)
		if err == nil && keys != e.keys {
			return fsm.ErrDamagedBackup
		}
		return err
	})
	switch {
	case err == nil:
		*r = Record{Name: e.name, At: e.at, Bytes: size}
		s.log.Info("backup verified", "file", s.archive.address(e.name), "keys", e.keys, "bytes", size)
	case errors.Is(err, fs.ErrNotExist), !isRefused(err) && s.archive.lacks(ctx, e.name):
		r.Pending = ""
	case isRefused(err):
		if failed := s.archive.delete(ctx, e.name); failed != nil {
			return fmt.Errorf("%w; %w", err, failed)
		}
		r.Pending = ""
	}
	return err
}

func (s *Schedule) prune(ctx context.Context) error {
	entries, err := s.own(ctx)
	if err != nil {
		return err
	}
	for _, e := range surplus(entries, s.Keep) {
		if err := s.archive.delete(ctx, e.name); err != nil {
			return fmt.Errorf("retention: %w", err)
		}
	}
	return nil
}
