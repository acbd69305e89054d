package backups

import (
	"cmp"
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

	"holdfast/cmd/node/backups/store"
	"holdfast/cmd/node/internal/retry"
	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

const restoreRetry = 5 * time.Second

var errBeyondArchive = errors.New("the archive does not reach")

// Restore rebuilds a cluster's state in memory from a backup and the log archive.
type Restore struct {
	from        string
	until       Point
	destination destination
	name        string // file name of the backup to load; "" chooses the backup that suits the restore point
	log         *slog.Logger
}

// NewRestore returns a Restore for the location from, which it validates but does not access. A location that ends in
// .rdb or .age names one backup, which is restored without the archive unless until gives a restore point. Any other
// location is a directory or an S3 prefix with scheduled backups. log may be nil.
func NewRestore(from string, until Point, access Access, log *slog.Logger) (*Restore, error) {
	r := &Restore{from: from, until: until, log: cmp.Or(log, slog.New(slog.DiscardHandler))}
	access.Log = log
	if _, err := openDestination(from, access); err != nil {
		// This check covers the whole location, including a backup's file name, because later errors quote that name.
		return nil, err
	}
	folder := from
	if NamesOne(from) {
		folder, r.name = path.Split(from)
	}
	var err error
	r.destination, err = openDestination(cmp.Or(folder, "."), access)
	return r, err
}

// NamesOne reports whether a location names a single backup file (.rdb or .age) rather than a directory or an S3
// prefix.
func NamesOne(location string) bool {
	extension := path.Ext(location)
	return extension == ".rdb" || extension == encryptedSuffix
}

// IsFinal reports whether an error of a restore is permanent, so that a retry would fail in the same way.
func IsFinal(err error) bool { return retry.IsFinal(err) }

// finalf formats a permanent error, for which IsFinal reports true.
func finalf(format string, args ...any) error { return retry.Final(fmt.Errorf(format, args...)) }

// Note records which backup and restore point a cluster was restored from. It is stored as a replicated setting.
type Note struct {
	From  string    `json:"from"`
	Until string    `json:"until,omitempty"`
	At    time.Time `json:"at"`

	Server string `json:"server,omitempty"` // S3 server, as store.Server returns it; release 0.2.0 does not record it

	// Backup and Index say that the cluster began with the complete contents of this backup, and of its archive up to
	// this log index. Both are unset if the restore left out the sessions.
	Backup string `json:"backup,omitempty"`
	Index  uint64 `json:"index,omitempty"`
}

// NoteOf returns a cluster's restore Note. The Note is zero if the cluster was not restored, or was restored by release
// 0.1.0.
func NoteOf(node Settings) Note { return decodeSetting[Note](node, fsm.RestoreNoteSetting) }

// Seed restores the initial state of a new cluster, for use as cluster.Config.Seed. It keeps retrying while the store
// is unreachable or denies access, and never falls back to an older or empty state. If sessions is false, keys under
// session policies are left out.
func (r *Restore) Seed(ctx context.Context, sessions bool) (*fsm.Machine, error) {
	for {
		state, err := r.Read(ctx)
		switch {
		case err == nil:
			return r.seed(state, sessions)
		case IsFinal(err):
			return nil, fmt.Errorf("restore-from: %w", err)
		case ctx.Err() == nil:
			r.log.Error("restore failed; retrying", "error", err)
		}
		if !ctxtime.Sleep(ctx, restoreRetry) {
			return nil, ctx.Err()
		}
	}
}

func (r *Restore) seed(state *State, sessions bool) (*fsm.Machine, error) {
	for _, warning := range state.Warnings {
		r.log.Warn(warning)
	}
	note := Note{From: r.from, Until: r.until.String(), At: time.Now().UTC(), Server: store.Server(r.destination.Store)}
	m := state.Machine
	if sessions {
		note.Backup, note.Index = state.Backup, state.Index
		r.log.Warn("sessions that were logged out since the last restored write are valid again; "+
			"restore-sessions=no leaves sessions out", "since", state.Time)
	} else {
		var err error
		m, err = withoutSessions(m.Snapshot())
		if err != nil {
			return nil, finalf("restore-from: %s: %w", r.destination.Address(state.Backup), err)
		}
	}
	m.Detach(encodeJSON(note))
	return m, nil
}

func withoutSessions(snapshot *fsm.Snapshot) (*fsm.Machine, error) {
	r, w := io.Pipe()
	defer r.Close() // unblocks the writing goroutine if loading fails
	go func() { w.CloseWithError(encode(w, snapshot.WriteBackup, nil)) }()
	return fsm.LoadBackup(r, false)
}

// Read makes one attempt to load the backup and replay the archive up to the restore point, and returns the resulting
// state.
func (r *Restore) Read(ctx context.Context) (*State, error) {
	c, err := r.catalog(ctx)
	if err != nil {
		return nil, err
	}
	r = r.byNameTime(c)
	name := r.name
	if name == "" {
		name, err = r.choose(c)
		if err != nil {
			return nil, err
		}
	}
	warnings, err := r.checkPlaintext(c, name)
	if err != nil {
		return nil, err
	}
	state, isBase, err := r.load(ctx, name)
	if err != nil {
		return nil, err
	}
	state.Warnings = warnings
	e, _ := parseName(name)
	base, labelled := c.label(e)
	switch {
	case isBase && !labelled && r.name == "" && r.until.IsEnd():
		return nil, finalf("the label of %s is missing, so its archive cannot be found; nothing was restored. "+
			"The latest restorable time is %v: name that file to restore it alone", r.destination.Address(name), state.Position)
	case isBase && labelled:
		state.attachArchive(c, base)
	case isBase:
		state.unlisted = r.name != "" && r.until.IsEnd()
	}
	if r.name == "" || !r.until.IsEnd() {
		if err := r.replay(ctx, state, c, base); err != nil {
			return nil, err
		}
	}
	state.warn()
	r.log.Info("backup loaded", "file", r.destination.Address(name), "bytes", state.Bytes,
		"entries", state.Entries, "index", state.Index, "last-write", state.Time)
	return state, nil
}

// catalog lists the destination. If a single named backup is restored without the archive, it returns an empty catalog
// instead, so that permission to read that one file is sufficient.
func (r *Restore) catalog(ctx context.Context) (*catalog, error) {
	if r.name != "" && r.until.IsEnd() {
		return catalogOf(nil), nil
	}
	c, err := r.destination.catalog(ctx)
	if errors.Is(err, store.ErrNoCredentials) || errors.Is(err, syscall.ENOTDIR) {
		return nil, retry.Final(err)
	}
	return c, err
}

// byNameTime lets an operator select a backup by giving the time in its file name as the restore point. Names have only
// whole seconds, so that time can lie just before the backup's position. If the restore point is such a time and no
// restorable window contains it, byNameTime returns a Restore of that backup alone. In all other cases it returns r.
func (r *Restore) byNameTime(c *catalog) *Restore {
	i := slices.IndexFunc(c.backups, func(e backupFile) bool { return e.at.Equal(r.until.time) && (r.name == "" || r.name == e.name) })
	if i < 0 || slices.ContainsFunc(c.windows(), func(w Window) bool { return w.has(r.until) }) {
		return r
	}
	if _, mixed := foreign(c.backups, c.backups[i].series); mixed && r.name == "" {
		return r // Restore.choose will refuse a destination with backups of several clusters
	}
	alone := *r
	alone.name, alone.until = c.backups[i].name, Point{}
	return &alone
}

// choose returns the name of the newest backup from which the restore point can be reached. If there is none, it
// returns the newest backup that precedes the point.
func (r *Restore) choose(c *catalog) (string, error) {
	if len(c.backups) == 0 {
		return "", finalf("no scheduled backup in %s: name a file that ends in .rdb or .age, or unset it to start empty",
			r.destination.Address(""))
	}
	if other, found := foreign(c.backups, c.backups[0].series); found {
		return "", finalf("there are backups of several clusters: name one, such as %s or %s",
			r.destination.Address(c.backups[0].name), r.destination.Address(other.name))
	}
	var earlier, reaching []label
	for _, e := range c.backups {
		l, labelled := c.label(e)
		if r.until.compare(l.Position) >= 0 && (labelled || r.until.index == 0) {
			earlier = append(earlier, l)
		}
		window := Window{l.Position, c.reach(l)}
		if window.has(r.until) {
			reaching = append(reaching, l)
		}
	}
	withArchive := slices.DeleteFunc(slices.Clone(reaching), func(l label) bool { return l.logChain == noLogChain })
	if i := slices.IndexFunc(withArchive, func(l label) bool { return l.logChain != withArchive[0].logChain }); i >= 0 {
		return "", finalf("%v is ambiguous, because a restored cluster reuses the indexes after its restore point: "+
			"give a time, or also name the backup, %s or %s",
			r.until, r.destination.Address(withArchive[0].backup.name), r.destination.Address(withArchive[i].backup.name))
	}
	if len(earlier) == 0 {
		return "", finalf("no backup is as old as %v: the earliest restorable time is %v", r.until, c.windows()[0].From)
	}
	return slices.Concat(withArchive, reaching, earlier)[0].backup.name, nil
}

func (r *Restore) load(ctx context.Context, name string) (state *State, isBase bool, err error) {
	r.log.Info("restoring", "file", r.destination.Address(name))
	state = &State{Backup: name, destination: r.destination}
	state.Bytes, err = r.destination.read(ctx, name, func(plain io.Reader) (err error) {
		state.Machine, isBase, err = fsm.LoadBase(plain)
		return err
	})
	switch {
	case errors.Is(err, fsm.ErrDamagedBackup), errors.Is(err, errWrongKey), errors.Is(err, errPlaintext), errors.Is(err, fs.ErrNotExist):
		return nil, false, finalf("%w; nothing was restored. %s", err, r.older(ctx, name))
	case isRefused(err), errors.Is(err, store.ErrNoCredentials):
		return nil, false, retry.Final(err)
	case err != nil:
		return nil, false, err
	}
	state.Position = Position{state.Machine.Index(), timeOf(state.Machine.Clock())}
	return state, isBase, nil
}

// replay advances state to the restore point. If the archive does not reach the point, the error names the latest
// restorable position.
func (r *Restore) replay(ctx context.Context, state *State, c *catalog, base label) error {
	start := Position{state.Index, cmp.Or(base.Time, state.Time)}
	if r.until.compare(start) < 0 {
		return finalf("%s begins after %v, at %v; nothing was restored", r.destination.Address(state.Backup), r.until, start)
	}
	passed, err := state.replay(ctx, r.until)
	if err != nil {
		return err
	}
	reached := Position{state.Index, later(state.Time, base.unchangedUntil().Time)}
	if passed || r.until.compare(reached) <= 0 {
		return nil
	}
	fault := state.fault()
	switch {
	case fault != nil:
	case !r.until.IsEnd():
		fault = fmt.Errorf("%w %v", errBeyondArchive, r.until)
	default:
		var missing string
		missing, fault = c.checkNewest(base, state.Index)
		if missing != "" {
			state.Warnings = append(state.Warnings, "the later backup "+missing+" is not finished, or has been removed")
		}
	}
	if fault == nil {
		return nil
	}
	return finalf("%w; nothing was restored. The latest restorable time is %v: give that as restore-until, or as --until", fault, reached)
}

// older returns advice, for an error message, on which backup to try after the named backup has failed to load.
func (r *Restore) older(ctx context.Context, name string) string {
	c, err := r.destination.catalog(ctx)
	if err != nil {
		return fmt.Sprintf("Older backups are unknown: %v", err)
	}
	bad, scheduled := parseName(name)
	i := slices.IndexFunc(c.backups, func(e backupFile) bool {
		return !scheduled || e.series == bad.series && (e.number < bad.number || e.number == bad.number && e.name < bad.name)
	})
	switch {
	case i < 0:
		return "There is no older scheduled backup"
	case !scheduled:
		return "The latest scheduled backup is " + r.destination.Address(c.backups[i].name)
	}
	advice := "The next older backup is " + r.destination.Address(c.backups[i].name) + ": set restore-from to it"
	if l, _ := c.label(c.backups[i]); c.reach(l).Index > l.Index {
		advice += fmt.Sprintf(". With restore-until, the latest time restorable from it is %v", c.reach(l))
	}
	return advice
}
