package tools

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/mattn/go-isatty"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/plural"
	"holdfast/cmd/node/transfer"
)

// importCommand is "holdfast import", which copies keys from another store. Each kind of source is a subcommand.
type importCommand struct {
	FileStore importFileStore `cmd:"" set:"prefix=sess:" help:"Import sessions from a session-file-store directory."`
	MongoDump importMongoDump `cmd:"" set:"prefix=sess:" help:"Import connect-mongo sessions from a dump of their collection."`
	RDB       importRDB       `cmd:"" name:"rdb" set:"prefix=" help:"Import keys of all types and function libraries from the files of Redis or Valkey (RDB, AOF or appendonlydir), or from a backup."`
	Backup    importBackup    `cmd:"" set:"prefix=" help:"Import keys from scheduled backups and their archive, encrypted or not, as of a time."`
	Redis     importRedis     `cmd:"" set:"prefix=" help:"Copy keys from a running Redis, Valkey or Holdfast, with SCAN and ordinary reads. The target may be a Redis too."`
}

func (importCommand) Help() string {
	return `Keys keep their TTL, and expired ones are skipped. Existing keys are left unchanged, so an import
can be repeated after a failure or to pick up newer keys. Under session policies, a session that has
ended at the cluster stays ended. --dry-run shows what would happen.

    holdfast import file-store ./sessions --nodes db1,db2,db3 --dry-run
    holdfast import mongo-dump dump/app/sessions.bson
    mongodump --db app --archive | holdfast import mongo-dump -
    holdfast import rdb /var/lib/redis/dump.rdb --prefix old:
    holdfast import rdb /var/lib/redis/appendonlydir
    holdfast import backup s3://bucket/shop --until 2030-01-02T15:04:05Z
    holdfast import redis rediss://default:password@old:6380 --match 'sess:*' --mirror --verify

To keep passwords out of the command line, use the variable HOLDFAST_PASSWORD for the cluster, and
HOLDFAST_FROM for the URL of a source.
The exit status is 0 if only expired keys, existing keys and ended sessions were skipped.`
}

// showKeysFlag holds --show-keys, for the tools that name keys which the user may have to repair.
type showKeysFlag struct {
	ShowKeys bool `env:"-" help:"Name keys and files in full, although they may contain live session ids. Default: only a prefix and a hash."`
}

// importFlags holds the flags that all subcommands of "holdfast import" share.
type importFlags struct {
	cli.ClusterFlags
	showKeysFlag
	To         []string      `help:"Connect to this URL, instead of --nodes. Write rediss:// for TLS. Repeat the flag to add nodes to fail over to. Default: ${default}." sep:"none" default:"redis://127.0.0.1:6379" placeholder:"redis://[USER:PASSWORD@]HOST:PORT[/DB]"`
	Prefix     string        `env:"-" help:"Put this prefix before every key." default:"${prefix}"`
	DB         int           `env:"-" name:"db" help:"Write into this database. Default: the one in --to, otherwise the one in the source." default:"-1" placeholder:"N"`
	Replace    bool          `env:"-" help:"Overwrite existing keys."`
	AllowStale bool          `env:"-" help:"Import although the source is out of date, because a migration has made the other side authoritative, or a newer AOF lies beside the dump."`
	DryRun     bool          `env:"-" help:"Read the source and check which keys exist, but write nothing."`
	Batch      int           `env:"-" help:"Send this many keys in one pipeline." default:"512"`
	Timeout    time.Duration `env:"-" aliases:"patience" help:"Give up when a server has been unavailable for this long." default:"1m"`

	from string   // the source, if it is a server
	into []string // the target's nodes
}

// run imports the keys of source into the cluster, shows its progress on a terminal, and prints a summary. It closes
// source.
func (f *importFlags) run(source transfer.Source) error {
	defer source.Close()
	options, err := f.options()
	if err != nil {
		return err
	}
	return f.transfer(source, options)
}

// target returns the servers to write to, and remembers them for the report.
func (f *importFlags) target() (to keycopy.Server, err error) {
	to, err = servers(&f.ClusterFlags, "to", f.To)
	for _, u := range to.URLs {
		f.into = append(f.into, u.String())
	}
	return to, err
}

func (f *importFlags) options() (transfer.Options, error) {
	if f.Batch < 1 {
		return transfer.Options{}, fmt.Errorf("batch %d: want at least 1", f.Batch)
	}
	to, err := f.target()
	return transfer.Options{
		To: urlsWithCredentials(to), TLS: to.TLS, Prefix: f.Prefix, DB: f.DB, Replace: f.Replace, DryRun: f.DryRun, AllowStale: f.AllowStale,
		BatchKeys: f.Batch, BatchBytes: 1 << 20, Patience: f.Timeout, Messages: os.Stderr, ShowKeys: f.ShowKeys,
	}, err
}

func (f *importFlags) transfer(source transfer.Source, options transfer.Options) error {
	finish := func() error { return nil }
	if isatty.IsTerminal(os.Stderr.Fd()) {
		_, total := source.Progress()
		bar := newBar(total, asCount)
		var shown int64
		options.Progress = func(done, total int64) {
			if done < shown { // another pass has begun, and a bar that has reached its end would stay hidden
				bar.Reset()
			}
			shown = done
			bar.show(done, total)
		}
		options.Messages = bar
		finish = bar.Clear
	}
	begun := time.Now()
	summary, err := transfer.Run(source, options)
	finish()
	if err != nil && summary.Read() == 0 {
		return explainLogin(err)
	}
	f.report(os.Stdout, summary, time.Since(begun))
	for _, note := range summary.Notes {
		fmt.Fprintln(os.Stderr, "note:", note)
	}
	if err == nil && summary.Failed() > 0 {
		err = fmt.Errorf("import incomplete: %d of %s failed", summary.Failed(), plural.Of(summary.Read(), "key"))
	}
	return err
}

func (f *importFlags) report(w io.Writer, s transfer.Summary, took time.Duration) {
	verb := "taken"
	if f.DryRun {
		verb = "would be taken"
	}
	if f.from != "" {
		fmt.Fprintln(w, "Source:", f.from)
	}
	fmt.Fprintln(w, "Target:", strings.Join(f.into, " "))
	fmt.Fprintf(w, "%8d read, in %v\n%8d %s\n", s.Read(), took.Round(time.Millisecond), s.Taken, verb)
	for _, reason := range slices.Sorted(maps.Keys(s.Skipped)) {
		fmt.Fprintf(w, "%8d left out: %s\n", s.Skipped[reason], reason)
	}
}

type importFileStore struct {
	importFlags
	Dir       string        `arg:"" type:"existingdir" help:"Read this directory, which is the store's path option."`
	TTL       time.Duration `env:"-" name:"ttl" help:"Let a session whose cookie has no expiry date expire this long after its last use. Give the store's ttl option." default:"1h"`
	Extension string        `env:"-" help:"Read the files with this extension. Give the store's fileExtension option." default:".json"`
}

func (i *importFileStore) Run() error {
	source, err := transfer.OpenFileStore(i.Dir, i.Extension, i.TTL)
	if err != nil {
		return err
	}
	return i.run(source)
}

type importMongoDump struct {
	importFlags
	File       string        `arg:"" type:"path" help:"Read this BSON file, directory or archive of mongodump, or this JSON of mongoexport. It may be gzipped, and - means standard input."`
	Collection string        `env:"-" help:"Read this collection of a directory or archive. Default: the only one, otherwise sessions." placeholder:"[DB.]NAME"`
	TTL        time.Duration `env:"-" name:"ttl" help:"Give this TTL to sessions that have an expiry date in neither document nor cookie." default:"24h"`
}

func (i *importMongoDump) Run() error {
	source, err := transfer.OpenMongoCollection(i.File, i.Collection, i.TTL)
	if err != nil {
		return err
	}
	return i.run(source)
}

type importRDB struct {
	importFlags
	File        string `arg:"" type:"path" help:"Read this RDB file, AOF or appendonlydir. It may be gzipped, and - means standard input."`
	SkipUnknown bool   `env:"-" help:"Skip values of types that Holdfast lacks, and those above proto-max-bulk-len, which cannot be imported, instead of refusing the file."`
}

func (i *importRDB) Run() error {
	if !i.AllowStale {
		if newer := transfer.NewerAOF(i.File); newer != "" {
			return fmt.Errorf("%s has writes from after this dump: import that, or pass --allow-stale", newer)
		}
	}
	source, err := transfer.OpenRDB(i.File, i.SkipUnknown)
	if err != nil {
		return err
	}
	return i.run(source)
}
