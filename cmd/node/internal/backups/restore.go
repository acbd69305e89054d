package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"syscall"
	"time"

	"holdfast/fsm"
)

const restoreRetry = 5 * time.Second

// Restore loads the backup that a new cluster starts from.
type Restore struct {
	archive  archive
	name     string // "": the latest
	sessions bool
	log      *slog.Logger
}

// NewRestore checks a location without touching it. One that ends in .rdb or .age names a backup; any other is a directory
// or a prefix with scheduled ones. Unless sessions is true, the keys under session policies are left out.
func NewRestore(from string, sessions bool, access Access, log *slog.Logger) (*Restore, error) {
	r := &Restore{sessions: sessions, log: log}
	_, err := openStore(from, access) // with the name, which appears in errors
	if extension := path.Ext(from); err == nil && (extension == ".rdb" || extension == ".age") {
		if from, r.name = path.Split(from); from == "" {
			from = "."
		}
	}
	if err == nil {
		r.archive.store, err = openStore(from, access)
	}
	if err != nil {
		return nil, fmt.Errorf("restore-from: %w", err)
	}
	r.archive.keyFile = access.KeyFile
	return r, nil
}

// finalError is a failure that another attempt would repeat.
type finalError struct{ error }

func (f finalError) Unwrap() error { return f.error }

// IsFinal reports whether an error is that of a restore which another attempt would repeat.
func IsFinal(err error) bool { return errors.As(err, new(finalError)) }

// Load is a cluster.Config.Seed. It waits for a store that is down or refuses, and never falls back to an older backup or to none.
func (r *Restore) Load(ctx context.Context) (*fsm.Machine, error) {
	for {
		machine, err := r.load(ctx)
		switch {
		case err == nil:
			return machine, nil
		case IsFinal(err):
			return nil, fmt.Errorf("restore-from: %w", err)
		case ctx.Err() == nil:
			r.log.Error("restore failed; retrying", "error", err)
		}
		if !sleep(ctx, restoreRetry) {
			return nil, ctx.Err()
		}
	}
}

func (r *Restore) load(ctx context.Context) (machine *fsm.Machine, err error) {
	name := r.name
	if name == "" {
		if name, err = r.latest(ctx); err != nil {
			return nil, err
		}
	}
	r.log.Info("restoring", "file", r.archive.address(name))
	size, err := r.archive.read(ctx, name, func(plain io.Reader) (err error) {
		machine, err = fsm.LoadBackup(plain, r.sessions)
		return err
	})
	switch {
	case errors.Is(err, fsm.ErrDamagedBackup), errors.Is(err, errWrongKey), errors.Is(err, fs.ErrNotExist):
		return nil, finalError{fmt.Errorf("%w; nothing was restored. %s", err, r.older(ctx, name))}
	case isRefused(err), errors.Is(err, errNoCredentials):
		return nil, finalError{err}
	case err != nil:
		return nil, err
	}
	at := time.UnixMilli(int64(machine.Clock())).UTC()
	r.log.Info("backup loaded", "file", r.archive.address(name), "bytes", size, "last-write", at, "sessions", r.sessions)
	if r.sessions {
		r.log.Warn("sessions that were logged out or revoked since this backup are valid again; restore-sessions=no leaves sessions out", "since", at)
	}
	return machine, nil
}

func (r *Restore) latest(ctx context.Context) (string, error) {
	entries, err := r.archive.entries(ctx)
	switch {
	case errors.Is(err, errNoCredentials), errors.Is(err, syscall.ENOTDIR):
		return "", finalError{err}
	case err != nil:
		return "", err
	case len(entries) == 0:
		return "", finalError{fmt.Errorf("no scheduled backup in %s: name a file that ends in .rdb or .age, or unset it to start empty", r.archive.address(""))}
	}
	if other, found := foreign(entries, entries[0].series); found {
		return "", finalError{fmt.Errorf("there are backups of several clusters: name one, such as %s or %s",
			r.archive.address(entries[0].name), r.archive.address(other.name))}
	}
	return entries[0].name, nil
}

// older tells the operator what to try after a backup.
func (r *Restore) older(ctx context.Context, name string) string {
	entries, err := r.archive.entries(ctx)
	if err != nil {
		return fmt.Sprintf("Older backups are unknown: %v", err)
	}
	bad, scheduled := parseName(name)
	i := slices.IndexFunc(entries, func(e entry) bool {
		return !scheduled || e.series == bad.series && (e.number < bad.number || e.number == bad.number && e.name < bad.name)
	})
	switch {
	case i < 0:
		return "There is no older scheduled backup"
	case !scheduled:
		return "The latest scheduled backup is " + r.archive.address(entries[i].name)
	}
	return "The next older backup is " + r.archive.address(entries[i].name) + ": set restore-from to it"
}
