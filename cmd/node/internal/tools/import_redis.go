package tools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/mattn/go-isatty"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/migrate"
	"holdfast/cmd/node/internal/plural"
	"holdfast/cmd/node/internal/portkind"
	"holdfast/cmd/node/transfer"
	"holdfast/internal/keytext"
)

// importRedis is "holdfast import redis", which copies keys from a running server, or compares the target with it.
type importRedis struct {
	importFlags
	URL  string `arg:"" optional:"" name:"url" help:"Read from redis://[USER:PASSWORD@]HOST:PORT[/DB], or rediss:// for TLS. Any node of a Redis Cluster will do. Without DB, all databases are read."`
	From string `help:"Read from this server, if no argument names one." placeholder:"redis://[USER:PASSWORD@]HOST:PORT[/DB]"`
	cli.SourceTLS
	Match  string `env:"-" help:"Copy only the keys that match this glob, and no function libraries." placeholder:"PATTERN"`
	Rate   int    `env:"-" help:"Copy at most this many keys per second. Default: no limit." placeholder:"N"`
	Verify bool   `env:"-" help:"Compare both sides and name what differs. With --replace or --mirror the comparison follows the copy, and otherwise nothing is copied."`
	Mirror bool   `env:"-" help:"Overwrite existing keys, and remove those that the source lacks. Only keys within --prefix, --match and the database are removed."`

	SkipUnknown bool `env:"-" help:"Copy the other keys although some are of types that Holdfast does not support."`
}

func (i *importRedis) Run() error {
	options, db, err := i.options()
	if err != nil {
		return err
	}
	r := liveImport{importRedis: i, out: os.Stdout, messages: os.Stderr, terminal: isatty.IsTerminal(os.Stderr.Fd())}
	err = explainLogin(cli.ExplainCertificate(r.run(context.Background(), options, db)))
	return portkind.Explain(context.Background(), err, cli.ClientPorts(options.Source)...)
}

// copies reports whether the command copies keys. With --verify alone, it only compares them.
func (i *importRedis) copies() bool { return i.Replace || i.Mirror || !i.Verify }

// options validates the flags and returns the options for the copy. db has the source and target databases that the
// command line names, each -1 if it names none.
func (i *importRedis) options() (o keycopy.Options, db keycopy.DB, err error) {
	if i.URL != "" {
		i.OverrideByArgument("from")
	}
	from := cmp.Or(i.URL, i.From)
	switch {
	case from == "":
		return o, db, errors.New("no source: give its URL, or set HOLDFAST_FROM")
	case i.Batch < 1:
		return o, db, fmt.Errorf("batch %d: want at least 1", i.Batch)
	case i.Rate < 0:
		return o, db, fmt.Errorf("rate %d: want keys per second, or 0 for no limit", i.Rate)
	}
	source, err := flagvalue.ParseURL(from)
	if err != nil {
		return o, db, fmt.Errorf("the source is no URL: %w", err)
	}
	o = keycopy.Options{Match: i.Match, Prefix: i.Prefix, Replace: i.Replace || i.Mirror, DryRun: i.DryRun, DistrustEmpty: true, Imports: true,
		Batch: i.Batch, Rate: i.Rate, RetryTimeout: i.Timeout, Skip: migrate.IsOwnKey}
	o.Source.URLs = []flagvalue.URL{source}
	db.From = source.DB
	i.from = source.String()
	o.Target, err = i.target()
	if err != nil {
		return o, db, err
	}
	_, db.To, err = transfer.ParseTargets(urlsWithCredentials(o.Target), i.DB)
	if err != nil {
		return o, db, err
	}
	o.Source.TLS, err = i.SourceConfig(source.TLS)
	return o, db, err
}

// liveImport holds the state of one run of "holdfast import redis".
type liveImport struct {
	*importRedis
	out, messages io.Writer
	terminal      bool

	copier     *keycopy.Copier
	rolledBack bool // whether the copy was run as the rollback of a migration
	databases  []keycopy.DB
	total      int64 // number of source keys in the databases to import; -1 if unknown, as with --match

	counts    map[keycopy.Outcome]int // keys by outcome in the current phase
	done, end int64                   // the progress bar's position and total; end is -1 if unknown
	bar       *bar                    // the progress bar; nil between phases, and without a terminal
}

func (r *liveImport) run(ctx context.Context, o keycopy.Options, named keycopy.DB) error {
	o.Report = r.count
	o.Notice = func(text string) { r.say("note: %s", text) }
	copier, err := keycopy.Open(ctx, o)
	if err != nil {
		return err
	}
	defer copier.Close()
	r.copier = copier
	if err := r.chooseDatabases(ctx, named); err != nil {
		return err
	}
	if r.copies() {
		if err := r.write(ctx, o, named); err != nil {
			return err
		}
	}
	if !r.Verify {
		return nil
	}
	err = r.verify(ctx)
	if err != nil && r.rolledBack {
		return fmt.Errorf("%w. The target is nevertheless authoritative again, and what the application has written to it since "+
			"also counts as a difference", err)
	}
	return err
}

// write copies the keys, unless the copy would fail halfway or its source is the stale side of a migration. Mirroring a
// whole cluster onto the Redis that it migrated from amounts to a rollback, so write runs that case as "holdfast
// migrate back", which updates the migration's record.
func (r *liveImport) write(ctx context.Context, o keycopy.Options, named keycopy.DB) error {
	check := migrate.Import{Source: o.Source, Target: o.Target, AllowStale: r.AllowStale, RetryTimeout: r.Timeout}
	for _, db := range slices.Backward(r.databases) { // check the highest database first, so that an error says how many the target needs
		if err := r.copier.CheckDatabase(ctx, db.To); err != nil {
			return err
		}
		check.Databases = append(check.Databases, db.From)
	}
	if err := r.checkTypes(ctx); err != nil {
		return err
	}
	old, err := check.Check(ctx)
	switch {
	case err != nil:
		return err
	case old == nil || !r.mirrorsAll(old.URL.DB, named):
		return r.copy(ctx)
	case r.DryRun:
		r.say("note: this rolls back a migration, so without --dry-run it runs as holdfast migrate back --force")
		return r.copy(ctx)
	}
	return r.rollBack(ctx, *old, o.Source)
}

// mirrorsAll reports whether the command mirrors every key that a migration has moved. migrated is the migration's
// database, and named has the databases on the command line; -1 means all databases.
func (r *liveImport) mirrorsAll(migrated int, named keycopy.DB) bool {
	covers := func(db int) bool { return db < 0 || db == migrated }
	return r.Mirror && r.Match == "" && r.Prefix == "" && covers(named.From) && covers(named.To)
}

func (r *liveImport) rollBack(ctx context.Context, old migrate.Source, cluster keycopy.Server) error {
	r.say("note: this rolls back a migration, so it runs as holdfast migrate back --force")
	options := migrate.Options{Rate: r.Rate, Hold: time.Minute, Force: true, ShowKeys: r.ShowKeys}
	migrator := migrate.Migrator{Source: old, Cluster: cluster, Out: r.out, Options: options}
	err := migrator.Back(ctx)
	if errors.Is(err, migrate.ErrTooOld) {
		r.say("note: the cluster's version is too old for that, so the migration's record stays at switched")
		return r.copy(ctx)
	}
	if err != nil {
		return fmt.Errorf("%w (for its flags, run holdfast migrate back itself)", err)
	}
	r.rolledBack = true
	return nil
}

func (r *liveImport) checkTypes(ctx context.Context) error {
	if r.SkipUnknown || !r.copier.MayHaveForeignTypes() {
		return nil
	}
	r.counts = map[keycopy.Outcome]int{}
	err := r.phase(ctx, -1, r.copier.Survey)
	if failed := r.counts[keycopy.Failed]; err == nil && failed > 0 {
		return fmt.Errorf("%s cannot be copied; nothing was written, and --skip-unknown copies the others", plural.Of(failed, "key"))
	}
	return err
}

func (r *liveImport) chooseDatabases(ctx context.Context, named keycopy.DB) error {
	sizes, err := r.copier.Databases(ctx)
	if err != nil {
		return err
	}
	numbers := slices.Sorted(maps.Keys(sizes))
	if named.From >= 0 || len(numbers) == 0 {
		numbers = []int{max(named.From, 0)}
	}
	for _, from := range numbers {
		db := keycopy.DB{From: from, To: named.To}
		if db.To < 0 {
			db.To = from
		}
		r.databases = append(r.databases, db)
		r.total += sizes[from]
	}
	if r.total == 0 {
		r.say("note: the source has no keys in database %d", numbers[0])
	}
	if r.Match != "" || r.total == 0 {
		r.total = -1
	}
	switch {
	case !r.Mirror && !r.Verify:
	case len(numbers) > 1 && named.To >= 0:
		return fmt.Errorf("--mirror and --verify cannot merge the source's databases %v into one: name one in its URL", numbers)
	case named.From < 0 && named.To < 0:
		// The error is ignored, because the result is used only to print a note about databases that only the target
		// has.
		others, _ := r.copier.TargetDatabases(ctx)
		for _, db := range slices.Sorted(maps.Keys(others)) {
			if !slices.Contains(numbers, db) {
				r.say("note: database %d is left out, since only the target has keys in it", db)
			}
		}
	}
	return nil
}

// phase runs one phase of the import, such as the copy or the comparison, by calling method for each database. It shows
// a progress bar; total is the expected number of keys, or -1 if that is unknown.
func (r *liveImport) phase(ctx context.Context, total int64, method func(context.Context, keycopy.DB) error) error {
	defer r.showProgress(total)()
	return r.eachDatabase(ctx, method)
}

// showProgress shows a progress bar on a terminal, until the returned function is called.
func (r *liveImport) showProgress(total int64) (end func()) {
	r.done, r.end = 0, total
	if !r.terminal {
		return func() {}
	}
	r.bar = new(newBar(total, asCount))
	return func() {
		r.bar.Clear()
		r.bar = nil
	}
}

func (r *liveImport) eachDatabase(ctx context.Context, method func(context.Context, keycopy.DB) error) error {
	for _, db := range r.databases {
		if err := method(ctx, db); err != nil {
			return err
		}
	}
	return nil
}

func (r *liveImport) copy(ctx context.Context) error {
	r.counts = map[keycopy.Outcome]int{}
	begun := time.Now()
	guests, err := r.copyGuestsLast(ctx)
	err = keycopy.ExplainOOM(err)
	s := transfer.Summary{Taken: r.counts[keycopy.Copied] - guests.Evicted, Skipped: map[string]int{
		"there already": r.counts[keycopy.Present], "expired or deleted meanwhile": r.counts[keycopy.Gone],
		transfer.Fenced: r.counts[keycopy.Fenced] + r.counts[keycopy.Blocked], "failed": r.counts[keycopy.Failed]}}
	maps.DeleteFunc(s.Skipped, func(_ string, n int) bool { return n == 0 })
	maps.Copy(s.Skipped, guests.Reasons())
	if err != nil && s.Read() == 0 {
		return err
	}
	if s.Read() == 0 && r.Match != "" {
		r.say("note: no key matches %q", r.Match)
	}
	r.report(r.out, s, time.Since(begun))
	for _, note := range guests.Notes {
		r.say("note: %s", note)
	}
	if err == nil && r.Mirror {
		err = r.phase(ctx, -1, r.copier.Prune)
		verb := "removed"
		if r.DryRun {
			verb = "would be removed"
		}
		fmt.Fprintf(r.out, "%8d %s\n", r.counts[keycopy.Removed], verb)
	}
	if failed := r.counts[keycopy.Failed]; err == nil && failed > 0 {
		err = fmt.Errorf("import incomplete: %s failed", plural.Of(failed, "key"))
	}
	return errors.Join(err, guests.Err())
}

// copyGuestsLast copies the keys of all databases and the function libraries, and then as many guests as fit.
func (r *liveImport) copyGuestsLast(ctx context.Context) (keycopy.LeftOut, error) {
	defer r.showProgress(r.total)()
	err := r.eachDatabase(ctx, r.copier.Copy)
	if err == nil && r.Match == "" {
		err = r.copier.CopyFunctions(ctx)
	}
	if err == nil {
		err = r.copier.CopyPostponed(ctx)
	}
	if err != nil {
		return keycopy.LeftOut{}, err
	}
	return r.copier.LeftOut(ctx)
}

func (r *liveImport) verify(ctx context.Context) error {
	r.counts = map[keycopy.Outcome]int{}
	begun := time.Now()
	err := r.phase(ctx, r.total, r.copier.Compare)
	all := 0
	for _, n := range r.counts {
		all += n
	}
	if err != nil && all == 0 {
		return err
	}
	if all == 0 && r.Match != "" && !r.copies() { // warn that --match fits no key, unless a copy phase has already done so
		r.say("note: no key matches %q", r.Match)
	}
	fmt.Fprintf(r.out, "%8d compared, in %v\n", all, time.Since(begun).Round(time.Millisecond))
	for _, outcome := range []keycopy.Outcome{keycopy.Equal, keycopy.Differs, keycopy.Missing, keycopy.Extra, keycopy.Failed} {
		if n := r.counts[outcome]; n > 0 || outcome == keycopy.Equal {
			fmt.Fprintf(r.out, "%8d %s\n", n, cmp.Or(outcomeLabels[outcome], string(outcome)))
		}
	}
	if unequal := all - r.counts[keycopy.Equal]; err == nil && unequal > 0 {
		err = fmt.Errorf("verification failed for %d of %s", unequal, plural.Of(all, "key"))
	}
	return err
}

// outcomeLabels has a label for each outcome whose keys are printed one by one, rather than only counted.
var outcomeLabels = map[keycopy.Outcome]string{
	keycopy.Failed: "failed", keycopy.Differs: "different", keycopy.Missing: "only at the source", keycopy.Extra: "only at the target",
}

func (r *liveImport) count(e keycopy.Event) {
	r.counts[e.Outcome]++
	r.done++
	if r.bar != nil && e.DB >= 0 {
		if r.end >= 0 && r.done > r.end { // the source has gained keys since they were counted
			r.end = r.done + r.done/100
			r.bar.ChangeMax64(r.end)
		}
		r.bar.Set64(r.done)
	}
	finding := outcomeLabels[e.Outcome]
	if e.Outcome == keycopy.Removed && r.DryRun {
		finding = "would be removed"
	}
	if finding == "" {
		return
	}
	name := fmt.Sprintf("%s in database %d", keytext.Shown(e.Key, r.ShowKeys), e.DB)
	if e.DB < 0 {
		name = fmt.Sprintf("library %q", e.Key)
	}
	if e.Detail != "" {
		name += ": " + e.Detail
	}
	r.say("%s: %s", finding, name)
}

func (r *liveImport) say(format string, args ...any) {
	if r.bar != nil {
		r.bar.Clear()
	}
	fmt.Fprintf(r.messages, format+"\n", args...)
}
