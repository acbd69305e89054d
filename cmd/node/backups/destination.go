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

// stallTimeout is how long a store operation may make no progress before it is canceled. A stalled upload would
// otherwise keep a snapshot in memory.
const stallTimeout = 2 * time.Minute

var (
	errStalled   = errors.New("no progress for " + timetext.Duration(stallTimeout))
	errEncrypted = errors.New("it is encrypted: set backup-key-file")
	errWrongKey  = errors.New("no identity in backup-key-file decrypts it")
)

// isRefused reports whether an error means that a file's content was rejected (damaged, unsupported or not
// decryptable), so that retrying the read cannot help.
func isRefused(err error) bool {
	refusals := []error{
		fsm.ErrDamagedBackup, fsm.ErrNoFullBackup, fsm.ErrNoSessions, fsm.ErrUnsupported, errOtherHistory, errEncrypted, errWrongKey,
		errPlaintext, errPlainSegment,
	}
	return slices.ContainsFunc(refusals, func(refusal error) bool { return errors.Is(err, refusal) })
}

// Access holds the encryption keys and S3 settings that are needed to use a backup location.
type Access struct {
	KeyFile string // path of a file of age identities, the first of which encrypts; "" disables encryption
	store.S3

	// Store, if set, is used instead of the directory or bucket that the location names. The simulation tests set it.
	Store store.Store
}

// destination is the directory or bucket that holds a cluster's backups and log archive. It adds encryption and stall
// timeouts to a store.Store.
type destination struct {
	store.Store
	keyFile string // path of the age identities; read at each use, so that keys can rotate without a restart
}

func openDestination(location string, access Access) (d destination, err error) {
	d = destination{access.Store, access.KeyFile}
	if d.Store == nil {
		d.Store, err = store.Open(location, access.S3)
	}
	return d, err
}

// list returns the names of the files in folder. If after is not "", it returns only the names that sort after it.
func (d destination) list(ctx context.Context, folder, after string) ([]string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, stallTimeout, errStalled)
	defer cancel()
	names, err := d.List(ctx, folder, after)
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", d.Address(folder), causeOr(ctx, err))
	}
	return names, nil
}

// listBackups returns the scheduled backups in the destination, newest first.
func (d destination) listBackups(ctx context.Context) ([]backupFile, error) {
	names, err := d.list(ctx, "", "")
	return backupFilesOf(names), err
}

// lacks reports whether a successful listing shows that the named backup does not exist. A failed GET cannot prove
// that, because S3 answers a GET of a missing object with "access denied" unless the user may list the whole bucket.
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

// putMarker stores a marker file, whose name carries all of its information and whose content is a placeholder.
func (d destination) putMarker(ctx context.Context, name string) error {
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

// write streams a file of any size, which content produces, to the store. It encrypts the file if an age recipient is
// given.
func (d destination) write(ctx context.Context, name string, content func(io.Writer) (int64, error), to age.Recipient) error {
	r, w := io.Pipe()
	ctx, progress := watchForStall(ctx, r)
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

// read fetches a file, decrypts it if necessary, and passes the plain text to load. It returns the file's stored size
// in bytes.
func (d destination) read(ctx context.Context, name string, load func(io.Reader) error) (size int64, err error) {
	ctx, progress := watchForStall(ctx, nil)
	defer progress.stop()
	file, err := d.Get(ctx, name)
	if err == nil {
		defer file.Close()
		progress.r = file
		err = d.decode(name, progress, load)
	}
	if err != nil {
		return 0, fmt.Errorf("read %s: %w", d.Address(name), causeOr(ctx, err))
	}
	return progress.bytes, nil
}

// decode decrypts a stored file if necessary and passes the plain text to load. It returns a read error of the store
// unchanged, because that may be transient. If the bytes did arrive but cannot be decoded, it returns
// fsm.ErrDamagedBackup, unless a more specific cause such as a wrong key is known.
func (d destination) decode(name string, stored *stallReader, load func(io.Reader) error) error {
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
	} else if d.keyFile != "" && hasEncryptedName(name) {
		err = errPlaintext
		if bytes.HasPrefix([]byte(magic), head) {
			err = fsm.ErrDamagedBackup // it is empty, or cut off within its header
		}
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

// stallReader wraps a reader, counts the bytes read, and cancels its context when nothing has been read for
// stallTimeout.
type stallReader struct {
	r      io.Reader
	bytes  int64
	err    error // first read error other than io.EOF; every later Read returns it
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
}

func watchForStall(ctx context.Context, r io.Reader) (context.Context, *stallReader) {
	ctx, cancel := context.WithCancelCause(ctx)
	return ctx, &stallReader{r: r, ctx: ctx, cancel: cancel, timer: time.AfterFunc(stallTimeout, func() { cancel(errStalled) })}
}

func (w *stallReader) Read(p []byte) (n int, err error) {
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

func (w *stallReader) stop() {
	w.timer.Stop()
	w.cancel(nil)
}
