package backups

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"filippo.io/age"
	"filippo.io/age/armor"

	"holdfast/fsm"
	"holdfast/resp/text"
)

// stallTimeout ends a transfer without progress, since an upload holds a snapshot in memory.
const stallTimeout = 2 * time.Minute

var (
	errStalled   = fmt.Errorf("no progress for %v", stallTimeout)
	errEncrypted = errors.New("it is encrypted: set backup-key-file")
	errWrongKey  = errors.New("no identity in backup-key-file decrypts it")
)

// isRefused reports whether an error is about a backup's content, so that reading it again cannot help.
func isRefused(err error) bool {
	for _, refusal := range []error{fsm.ErrDamagedBackup, fsm.ErrNoFullBackup, fsm.ErrNoSessions, fsm.ErrUnsupported, errEncrypted, errWrongKey} {
		if errors.Is(err, refusal) {
			return true
		}
	}
	return false
}

// archive is a store of backups.
type archive struct {
	store
	keyFile string // read at each use, so that keys rotate without a restart
}

// identities returns none without a key file. Its errors quote neither the path nor the text: either may be a key.
func (a archive) identities() (all []age.Identity, first age.Recipient, err error) {
	if a.keyFile == "" {
		return nil, nil, nil
	}
	data, err := os.ReadFile(a.keyFile)
	if err != nil {
		return nil, nil, fmt.Errorf("backup-key-file: %v", errors.Unwrap(err)) // not wrapped: fs.ErrNotExist means a missing backup
	}
	lines, err := text.Lines(data)
	if err != nil {
		return nil, nil, fmt.Errorf("backup-key-file: %w", err)
	}
	var trimmed bytes.Buffer
	for _, line := range lines {
		fmt.Fprintln(&trimmed, line.Text)
	}
	if all, err = age.ParseIdentities(&trimmed); err == nil {
		switch identity := all[0].(type) {
		case *age.X25519Identity:
			return all, identity.Recipient(), nil
		case *age.HybridIdentity:
			return all, identity.Recipient(), nil
		}
	}
	if slices.ContainsFunc(lines, func(line text.Line) bool { return strings.HasPrefix(line.Text, "age1") }) {
		return nil, nil, errors.New("backup-key-file: this is a recipient, the public half of a key. Nodes read each backup back to verify it, " +
			"so they need the file of age-keygen, with AGE-SECRET-KEY-")
	}
	return nil, nil, errors.New("backup-key-file: want the output of age-keygen, with lines that begin with AGE-SECRET-KEY-")
}

// entries lists the scheduled backups, the newest first.
func (a archive) entries(ctx context.Context) ([]entry, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, stallTimeout, errStalled)
	defer cancel()
	names, err := a.list(ctx)
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", a.address(""), err)
	}
	return entriesOf(names), nil
}

// lacks reports whether a listing succeeds and is without a backup. S3 may deny a GET of a missing object, as it does to
// whoever may not list the whole bucket.
func (a archive) lacks(ctx context.Context, name string) bool {
	entries, err := a.entries(ctx)
	return err == nil && !slices.ContainsFunc(entries, func(e entry) bool { return e.name == name })
}

func (a archive) delete(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, stallTimeout, errStalled)
	defer cancel()
	if err := a.remove(ctx, name); err != nil {
		return fmt.Errorf("remove %s: %w", a.address(name), err)
	}
	return nil
}

// write streams a snapshot to the store, encrypted if there is a recipient.
func (a archive) write(ctx context.Context, name string, snapshot *fsm.Snapshot, to age.Recipient) error {
	r, w := io.Pipe()
	ctx, progress := watch(ctx, r)
	defer progress.stop()
	written := make(chan struct{})
	go func() {
		defer close(written)
		w.CloseWithError(encode(w, snapshot, to))
	}()
	err := a.put(ctx, name, progress)
	r.Close()
	if <-written; err != nil {
		return fmt.Errorf("write %s: %w", a.address(name), causeOr(ctx, err))
	}
	return nil
}

func encode(w io.Writer, snapshot *fsm.Snapshot, to age.Recipient) error {
	if to == nil {
		_, err := snapshot.WriteBackup(w)
		return err
	}
	encrypted, err := age.Encrypt(w, to)
	if err == nil {
		_, err = snapshot.WriteBackup(encrypted)
	}
	if err != nil {
		return err
	}
	return encrypted.Close()
}

// read passes a backup's plain text to load, and returns its stored size.
func (a archive) read(ctx context.Context, name string, load func(io.Reader) error) (size int64, err error) {
	ctx, progress := watch(ctx, nil)
	defer progress.stop()
	file, err := a.get(ctx, name)
	if err == nil {
		defer file.Close()
		progress.r = file
		err = a.decode(progress, load)
	}
	if err != nil {
		return 0, fmt.Errorf("read %s: %w", a.address(name), causeOr(ctx, err))
	}
	return progress.bytes, nil
}

// decode tells the store's errors, which may pass, from damage: whatever age reports of bytes that did arrive is damage.
func (a archive) decode(stored *watched, load func(io.Reader) error) error {
	const magic = "age-encryption.org/"
	in := bufio.NewReader(stored)
	var plain io.Reader = in
	var err error
	head, _ := in.Peek(len(armor.Header))
	if armored := string(head) == armor.Header; armored || bytes.HasPrefix(head, []byte(magic)) {
		identities, _, keyErr := a.identities()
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
	if n, err = w.r.Read(p); err != io.EOF {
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
