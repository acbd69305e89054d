package tools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/alecthomas/kong"
	"github.com/mattn/go-isatty"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/plural"
	"holdfast/cmd/node/transfer"
	"holdfast/fsm"
	"holdfast/internal/atomicfile"
)

// backupCommand is "holdfast backup", which writes a backup to a file or to standard output.
type backupCommand struct {
	File string `arg:"" help:"Write to this file, or with - to standard output. An existing file is replaced only once the backup is complete."`
	cli.ClusterFlags
	From    string        `help:"Read from this server, instead of one of --nodes. Write rediss:// for TLS. Default: ${default}." default:"redis://127.0.0.1:6379" placeholder:"redis://[USER:PASSWORD@]HOST:PORT"`
	Full    bool          `env:"-" help:"Include the ACL users, settings, policies and scripts."`
	Timeout time.Duration `env:"-" aliases:"patience" help:"Give up when the node sends nothing for this long." default:"1m"`

	server flagvalue.URL // where the backup was fetched
}

func (backupCommand) Help() string {
	return `The backup is an RDB file, which redis-server can also read. It is a consistent snapshot with
every write acknowledged before the command began, and does not block clients. When the command
succeeds, it has verified the backup and fsynced the file. "holdfast import rdb" restores its keys,
and --restore-from starts a new cluster from a backup that was made with --full.

    holdfast backup /backup/$(date +%F).rdb --nodes db1,db2,db3

For the scheduled backups, see holdfast backups.`
}

func (b *backupCommand) Run(command *kong.Context) error {
	if err := b.checkFile(command.Model); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	begun := time.Now()
	write, report := b.toFile, os.Stdout
	if b.File == "-" {
		write, report = b.toPipe, os.Stderr
	}
	keys, size, err := write(ctx)
	if err != nil {
		return err
	}
	fmt.Fprintf(report, "%8d %s\n%8d bytes, in %v, from %v\n",
		keys, plural.Noun(keys, "key"), size, time.Since(begun).Round(time.Millisecond), b.server)
	return nil
}

// checkFile refuses a file name that is a subcommand of "holdfast backups", such as verify, because that typo would
// write an unencrypted dump where a check was meant. It makes any other file name absolute.
func (b *backupCommand) checkFile(app *kong.Application) error {
	for _, verb := range app.Leaves(false) {
		if verb.Parent.Name == "backups" && strings.EqualFold(verb.Name, b.File) {
			return fmt.Errorf("did you mean holdfast backups %s? To write a dump of that name, give ./%s", verb.Name, b.File)
		}
	}
	if b.File != "-" {
		b.File = kong.ExpandPath(b.File)
	}
	return nil
}

// toPipe streams a backup to standard output, and verifies it along the way. Only the exit status tells the consumer
// whether the backup is complete.
func (b *backupCommand) toPipe(ctx context.Context) (keys int, size int64, err error) {
	if isatty.IsTerminal(os.Stdout.Fd()) {
		return 0, 0, errors.New("standard output is a terminal: redirect it, or name a file")
	}
	r, w := io.Pipe()
	checked := make(chan error, 1)
	go func() {
		var err error
		keys, size, err = b.check(ctx, r)
		r.CloseWithError(err)
		checked <- err
	}()
	err = b.fetch(ctx, io.MultiWriter(w, os.Stdout))
	w.CloseWithError(err)
	err = cmp.Or(err, <-checked)
	return keys, size, err
}

// toFile downloads a backup into a temporary file, verifies it, and then renames it to b.File.
func (b *backupCommand) toFile(ctx context.Context) (keys int, size int64, err error) {
	if old, err := os.Stat(b.File); err == nil && !old.Mode().IsRegular() {
		return 0, 0, fmt.Errorf("%s is not a regular file: name one, or - for standard output", b.File)
	}
	if _, err := os.Stat(filepath.Dir(b.File)); err != nil {
		// Check the directory first, because the error from atomicfile.Replace would name a temporary file.
		return 0, 0, fmt.Errorf("directory %s: %w", filepath.Dir(b.File), cli.WithoutPath(err))
	}
	err = atomicfile.Replace(b.File, func(temp *os.File) error {
		if err := b.fetch(ctx, temp); err != nil {
			return err
		}
		if _, err := temp.Seek(0, io.SeekStart); err != nil {
			return err
		}
		keys, size, err = b.check(ctx, temp)
		return err
	})
	return keys, size, err
}

func (b *backupCommand) fetch(ctx context.Context, out io.Writer) error {
	if isatty.IsTerminal(os.Stderr.Fd()) {
		bar := newBar(-1, asBytes)
		defer bar.Finish()
		out = io.MultiWriter(out, bar.ProgressBar) // the progress bar counts the bytes that are written to it
	}
	from, err := oneServer(ctx, &b.ClusterFlags, "", b.From, b.Timeout)
	if err != nil {
		return err
	}
	b.server = from.URLs[0]
	var options []string
	if b.Full {
		options = []string{"full-backup", "1"}
	}
	return explainLogin(transfer.Fetch(ctx, from.URLs[0].Whole(), from.TLS, b.Timeout, out, options...))
}

// check reads a whole dump, as a restore would, and counts its keys and bytes.
func (b *backupCommand) check(ctx context.Context, dump io.Reader) (keys int, size int64, err error) {
	in := &countingReader{ctx: ctx, r: dump}
	if b.Full {
		keys, err = fsm.CheckBackup(in)
	} else {
		keys, err = countKeys(in)
	}
	if err != nil {
		return 0, 0, fmt.Errorf("the dump that was sent: %w", err)
	}
	_, err = io.Copy(io.Discard, in)
	return keys, in.bytes, err
}

func countKeys(dump io.Reader) (keys int, err error) {
	for key, err := range fsm.ReadDump(dump) {
		if err != nil {
			return 0, err
		}
		if key.Library == nil {
			keys++
		}
	}
	return keys, nil
}

// countingReader counts the bytes that are read through it, and fails once its context is done.
type countingReader struct {
	ctx   context.Context
	r     io.Reader
	bytes int64
}

func (c *countingReader) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := c.r.Read(p)
	c.bytes += int64(n)
	return n, err
}
