package tools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/plural"
)

// backupsCommand is "holdfast backups", which lists, triggers and verifies the scheduled backups and the log archive.
type backupsCommand struct {
	List   backupsList   `cmd:"" help:"Show the backups, the times that can be restored, and each flush."`
	Now    backupsNow    `cmd:"" help:"Have the leader make a backup, and wait until it is verified."`
	Verify backupsVerify `cmd:"" help:"Restore into memory, as a new cluster would."`
	Keygen backupsKeygen `cmd:"" help:"Write a new key for --backup-key-file."`
}

func (backupsCommand) Help() string {
	return `The commands list and verify read the destination, so they work without a cluster. They take its
address, the key and the S3 settings from a node's variables or settings file, or from flags:

    holdfast backups list --config /etc/holdfast/holdfast.conf
    holdfast backups verify s3://bucket/shop --backup-key-file age.key --until 2030-01-02T15:04:05Z

Both exit with status 1 if there is no backup, or if a piece is missing.`
}

// backupSource holds the argument and flags that name a backup destination to read. The flags have the same names as a
// node's, so that a node's environment and settings file configure the tool too.
type backupSource struct {
	Location string `arg:"" optional:"" name:"url" help:"Read this directory, this s3://BUCKET/PREFIX, or one backup in either. Default: the backup-to setting."`
	BackupTo string `group:"Backups" help:"Read this destination, if no argument names one." placeholder:"DIR|s3://BUCKET/PREFIX"`
	cli.BackupAccess
}

// backupConfig holds the flag --config for the backup subcommands that do not connect to a cluster.
type backupConfig struct {
	Config string `help:"Take the backup settings from a node's settings file." placeholder:"FILE"`
}

func (s *backupSource) location() (string, error) {
	if s.Location == "" && s.BackupTo == "" {
		return "", errors.New("name a directory or s3://BUCKET/PREFIX, or give a node's --config")
	}
	return cli.CheckLocation(cmp.Or(s.Location, s.BackupTo), "a directory or s3://BUCKET/PREFIX")
}

// restore returns the restore of the backups up to until, which is a time, a log index, or "" for the end.
func (s *backupSource) restore(until string) (*backups.Restore, error) {
	point, err := backups.ParsePoint(until)
	if err != nil {
		return nil, fmt.Errorf("--until: %w", err)
	}
	from, err := s.location()
	if err != nil {
		return nil, err
	}
	return backups.NewRestore(from, point, s.Access(), slog.New(slog.DiscardHandler))
}

// overview lists the destination's backups and restorable periods. If flushes is set, it also lists the FLUSHALL and
// FLUSHDB commands in the log archive. It fails if there is no backup.
func (s *backupSource) overview(ctx context.Context, flushes bool) (*backups.Overview, error) {
	from, err := s.location()
	if err != nil {
		return nil, err
	}
	if backups.NamesOne(from) {
		return nil, errors.New("name the directory or prefix, not one backup")
	}
	o, err := backups.List(ctx, from, s.Access(), flushes)
	if err == nil && len(o.Backups) == 0 {
		err = fmt.Errorf("no scheduled backup in %s", from)
	}
	return o, err
}

func faultsOf(o *backups.Overview) error {
	var faults []error
	for _, fault := range o.Faults {
		faults = append(faults, errors.New(fault))
	}
	return errors.Join(faults...)
}

type backupsList struct {
	backupConfig
	backupSource
	JSON bool `name:"json" env:"-" help:"Print JSON."`
}

func (l *backupsList) Run() error {
	o, err := l.overview(context.Background(), true)
	if err != nil {
		return err
	}
	if l.JSON {
		err = printJSON(o)
	} else {
		err = printOverview(os.Stdout, o)
	}
	return cmp.Or(err, faultsOf(o))
}

func printOverview(out io.Writer, o *backups.Overview) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	index := func(i uint64) string {
		if i == 0 {
			return "-"
		}
		return fmt.Sprint(i)
	}
	fmt.Fprintln(w, "BACKUP\tINDEX\tKEYS")
	for _, b := range o.Backups {
		fmt.Fprintf(w, "%s\t%s\t%d", b.Name, index(b.Index), b.Keys)
		if b.Kept != "" {
			fmt.Fprintf(w, " (kept: %s)", b.Kept)
		}
		fmt.Fprintln(w)
	}
	fmt.Fprintln(w, "\nRESTORABLE FROM\tINDEX\tUNTIL\tINDEX")
	for _, window := range o.Windows {
		from, to := window.From, window.To
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", backups.FormatTime(from.Time), index(from.Index), backups.FormatTime(to.Time), index(to.Index))
	}
	if len(o.Flushes) > 0 {
		fmt.Fprintln(w, "\nFLUSH AT\tINDEX\tKEYS\tDATABASES\tJUST BEFORE IT")
	}
	for _, f := range o.Flushes {
		databases := strings.Trim(fmt.Sprint(f.Databases), "[]")
		fmt.Fprintf(w, "%s\t%d\t%d\t%s\t--until %d\n", backups.FormatTime(f.Time), f.Index, f.Keys, databases, f.Index-1)
	}
	for _, note := range o.Notes {
		fmt.Fprintln(w, "\nnote:", note)
	}
	return w.Flush()
}

type backupsVerify struct {
	backupConfig
	backupSource
	Until string `env:"-" help:"Stop at this time (RFC 3339) or after this index. Default: the end." placeholder:"TIME|INDEX"`
}

// Run restores the backups into memory and prints a summary. Without --until it also looks for gaps in the older part
// of the log archive, which a restore to the end does not read.
func (v *backupsVerify) Run() error {
	begun := time.Now()
	restore, err := v.restore(v.Until)
	if err != nil {
		return err
	}
	state, err := restore.Read(context.Background())
	if err != nil {
		return err
	}
	snapshot := state.Machine.Snapshot()
	took := time.Since(begun).Round(time.Millisecond)
	fmt.Printf("Restored to %v in %v: %s and %s of the log.\n", state.Position, took, state.Backup, plural.Of(state.Entries, "entry"))
	fmt.Printf("%s, with the digest %s.\n", plural.Of(snapshot.Keys(), "key"), snapshot.Digest())
	for _, warning := range state.Warnings {
		fmt.Fprintln(os.Stderr, "note:", warning)
	}
	if v.Until != "" || backups.NamesOne(cmp.Or(v.Location, v.BackupTo)) {
		return nil
	}
	o, err := v.overview(context.Background(), false)
	if err != nil {
		return err
	}
	return faultsOf(o)
}

type backupsNow struct {
	nodeAPI
	TakeOver bool `env:"-" help:"Ask again to continue the backups that another cluster has written. That cluster refuses again if it still runs."`
}

func (n *backupsNow) Run() error {
	form := url.Values{}
	if n.TakeOver {
		form.Set("takeOver", "1")
	}
	var asked struct{ Request uint64 }
	if err := n.post(context.Background(), "backups", form, &asked); err != nil {
		return err
	}
	return n.await(asked.Request)
}

// await polls until the leader has finished the backup request with this number. The timeout runs only while the leader
// is not working on a backup, because a large backup may take arbitrarily long.
func (n *backupsNow) await(request uint64) error {
	lastBusy, toldOfClaim := time.Now(), false
	for time.Since(lastBusy) < n.Timeout {
		var last struct {
			Name, Error  string
			Bytes        int64
			Answered     uint64
			Busy, Claims bool
		}
		err := n.get(context.Background(), "backups", &last)
		switch {
		case err != nil:
			return fmt.Errorf("the backup was asked for, but its outcome is unknown: %w", err)
		case last.Answered >= request && last.Error != "":
			return fmt.Errorf("the backup failed: %s", terminalSafe(last.Error))
		case last.Answered >= request:
			fmt.Printf("%s, %d bytes, verified\n", terminalSafe(last.Name), last.Bytes)
			return nil
		case last.Claims && !toldOfClaim:
			fmt.Fprintln(os.Stderr, "The newest backup is another cluster's. Waiting to see whether that cluster lives.")
			toldOfClaim = true
		case last.Busy:
			lastBusy = time.Now()
		}
		time.Sleep(200 * time.Millisecond)
	}
	return fmt.Errorf("the leader has not begun the backup within %v: its store may hang, it may lack backup-to, or be of release 0.1.0. "+
		"See holdfast status", n.Timeout)
}
