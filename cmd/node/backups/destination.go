package backups

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"filippo.io/age"
	"filippo.io/age/armor"

	"holdfast/cmd/node/backups/store"
	"holdfast/fsm"
	"holdfast/internal/timetext"
)

// stallTimeout ends a transfer without progress, since an upload holds a snapshot in memory.
const stallTimeout = 2 * time.Minute

var (
	errStalled   = errors.New("no progress for " + timetext.Duration(stallTimeout))
	errEncrypted = errors.New("it is encrypted: set backup-key-file")
	errWrongKey  = errors.New("no identity in backup-key-file decrypts it")
)

// isRefused reports whether an error is about a file's content, so that reading it again cannot help.
func isRefused(err error) bool {
	refusals := []error{
		fsm.ErrDamagedBackup, fsm.ErrNoFullBackup, fsm.ErrNoSessions, fsm.ErrUnsupported, errOtherHistory, errEncrypted, errWrongKey,
	}
	return slices.ContainsFunc(refusals, func(refusal error) bool { return errors.Is(err, refusal) })
}

// Access is what a location needs beside its address.
type Access struct {
	KeyFile string // age identities; the first one encrypts. "": nothing is encrypted
	store.S3

	// Store takes the place of the location's store. The simulation sets it.
	Store store.Store
}

// destination is a store of backups.
type destination struct {
	store.Store
	keyFile string // read at each use, so that keys rotate without a restart
}

func openDestination(location string, access Access) (d destination, err error) {
	d = destination{access.Store, access.KeyFile}
	if d.Store == nil {
		d.Store, err = store.Open(location, access.S3)
	}
	return d, err
}

// list returns the names in a folder that sort after a name.
func (d destination) list(ctx context.Context, folder, after string) ([]string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, stallTimeout, errStalled)
	defer cancel()
	names, err := d.List(ctx, folder, after)
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", d.Address(folder), causeOr(ctx, err))
	}
	return names, nil
}

// entries lists the scheduled backups, the newest first.
func (d destination) entries(ctx context.Context) ([]entry, error) {
	names, err := d.list(ctx, "", "")
	return entriesOf(names), err
}

// lacks reports whether a listing succeeds and is without a backup. S3 may deny a GET of a missing object, as it does to
// whoever may not list the whole bucket.
func (d destination) lacks(ctx context.Context, name string) bool {
	names, err := d.list(ctx, "", "")
	return err == nil && !slices.Contains(names, name)
}

func (d destination) remove(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, stallTimeout, errStalled)
	defer cancel()
	if err := d.Remove(ctx, name); err != nil {
		return fmt.Errorf("remove %s: %w", d.Address(name), causeOr(ctx, err))
	}
	return nil
}

// touch stores a file that says everything by its name.
func (d destination) touch(ctx context.Context, name string) error {
	return d.putBytes(ctx, name, []byte("holdfast\n"))
}

func (d destination) putBytes(ctx context.Context, name string, data []byte) error {
	ctx, cancel := context.WithTimeoutCause(ctx, stallTimeout, errStalled)
	defer cancel()
	if err := d.Put(ctx, name, bytes.NewReader(data), int64(len(data))); err != nil {
		return fmt.Errorf("write %s: %w", d.Address(name), causeOr(ctx, err))
	}
	return nil
}

// write streams a file of any size to the store, encrypted if there is a recipient.
func (d destination) write(ctx context.Context, name string, content func(io.Writer) (int64, error), to age.Recipient) error {
	r, w := io.Pipe()
	ctx, progress := watch(ctx, r)
	defer progress.stop()
	written := make(chan struct{})
	go func() {
		defer close(written)
		w.CloseWithError(encode(w, content, to))
	}()
	err := d.Put(ctx, name, progress, -1)
	r.Close()
	<-written
	if err != nil {
		return fmt.Errorf("write %s: %w", d.Address(name), causeOr(ctx, err))
	}
	return nil
}

func encode(w io.Writer, content func(io.Writer) (int64, error), to age.Recipient) error {
	if to == nil {
		_, err := content(w)
		return err
	}
	encrypted, err := age.Encrypt(w, to)
	if err != nil {
		return err
	}
	if _, err := content(encrypted); err != nil {
		return err
	}
	return encrypted.Close()
}

// read passes a file's plain text to load, and returns its stored size.
func (d destination) read(ctx context.Context, name string, load func(io.Reader) error) (size int64, err error) {
	ctx, progress := watch(ctx, nil)
	defer progress.stop()
	file, err := d.Get(ctx, name)
	if err == nil {
		defer file.Close()
		progress.r = file
		err = d.decode(progress, load)
	}
	if err != nil {
		return 0, fmt.Errorf("read %s: %w", d.Address(name), causeOr(ctx, err))
	}
	return progress.bytes, nil
}

// decode tells the store's errors, which may pass, from damage: whatever age reports of bytes that did arrive is damage.
func (d destination) decode(stored *watched, load func(io.Reader) error) error {
	const magic = "age-encryption.org/"
	in := bufio.NewReader(stored)
	var plain io.Reader = in
	var err error
	head, _ := in.Peek(len(armor.Header))
	armored := string(head) == armor.Header
	if armored || bytes.HasPrefix(head, []byte(magic)) {
		identities, _, keyErr := d.identities()
		if keyErr != nil {
			return keyErr
		}
		if identities == nil {
			return errEncrypted
		}
		if armored {
			plain = armor.NewReader(in)
		}
		plain, err = age.Decrypt(plain, identities...)
	}
	if err == nil {
		err = load(plain)
	}
	switch {
	case stored.err != nil:
		return stored.err
	case err == nil || isRefused(err):
		return err
	case errors.As(err, new(*age.NoIdentityMatchError)):
		return errWrongKey
	}
	return fsm.ErrDamagedBackup
}

func causeOr(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// watched is a reader whose context ends when nothing is read for stallTimeout.
type watched struct {
	r      io.Reader
	bytes  int64
	err    error // the first other than io.EOF
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
}

func watch(ctx context.Context, r io.Reader) (context.Context, *watched) {
	ctx, cancel := context.WithCancelCause(ctx)
	return ctx, &watched{r: r, ctx: ctx, cancel: cancel, timer: time.AfterFunc(stallTimeout, func() { cancel(errStalled) })}
}

func (w *watched) Read(p []byte) (n int, err error) {
	if w.err == nil {
		w.err = w.ctx.Err()
	}
	if w.err != nil {
		return 0, w.err
	}
	n, err = w.r.Read(p)
	if err != io.EOF {
		w.err = err
	}
	w.bytes += int64(n)
	w.timer.Reset(stallTimeout)
	return n, err
}

func (w *watched) stop() {
	w.timer.Stop()
	w.cancel(nil)
}
