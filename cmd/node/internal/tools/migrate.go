package tools

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/migrate"
)

// migrateCommand is "holdfast migrate", which drives a migration from Redis without downtime. See package migrate.
type migrateCommand struct {
	Check  migrateCheck  `cmd:"" help:"Report what would block a migration, and the fix. Run it before anything is deployed; it changes nothing."`
	Start  migrateStart  `cmd:"" help:"Run the check, and copy the source into the empty cluster while the agents record which keys change."`
	Status migrateStatus `cmd:"" help:"Print the phase, the authoritative side, and the agents. With --from, also look for lost data and forgotten writers."`
	Switch migrateSwitch `cmd:"" help:"Hold commands for a moment, copy the rest, and switch all agents to the cluster."`
	Back   migrateBack   `cmd:"" help:"Roll back: copy the cluster to the source, hold commands for a moment, and switch all agents back."`
	Abort  migrateAbort  `cmd:"" help:"While the source is authoritative, delete the copy, and leave the source as it was."`
}

func (migrateCommand) Help() string {
	return `First run the preflight check:

    holdfast migrate check --from redis://old:6379 --nodes a,b,c

Then redeploy each instance of the application with an agent that relays to the old Redis:

    holdfast agent --nodes a,b,c --migrate-from redis://old:6379

Then copy and switch:

    holdfast migrate start  --from redis://old:6379 --nodes a,b,c
    holdfast migrate switch --from redis://old:6379 --nodes a,b,c

--from always names the old Redis and --nodes the cluster, even in a rollback. Each subcommand may be
interrupted and repeated. To keep passwords out of the command line, use the variables HOLDFAST_FROM
and HOLDFAST_PASSWORD. The source gets only the password in its URL.`
}

// migrateFlags holds the flags that name both ends of a migration: the old Redis and the cluster.
type migrateFlags struct {
	From string `help:"Name the old Redis as the agents' --migrate-from does. Write rediss:// for TLS, and redis+sentinel://HOST,HOST/NAME under Sentinel. With DB, only that database moves." placeholder:"redis://[USER:PASSWORD@]HOST:PORT[/DB]"`
	cli.SourceTLS
	cli.ClusterFlags
	showKeysFlag
	To []string `help:"Connect to this URL, instead of --nodes. Write rediss:// for TLS. Repeat the flag to add nodes to fail over to. Default: ${default}." sep:"none" default:"redis://127.0.0.1:6379" placeholder:"redis://[USER:PASSWORD@]HOST:PORT"`
}

// subcommand is the method of migrate.Migrator that implements a subcommand of "holdfast migrate".
type subcommand func(*migrate.Migrator, context.Context) error

// drive is like driveCluster, but for a subcommand that requires the source Redis in --from.
func (f *migrateFlags) drive(name string, method subcommand, o migrate.Options) error {
	if f.From == "" {
		return errors.New("no source: give --from, or set HOLDFAST_FROM")
	}
	return f.driveCluster(name, method, o)
}

// driveCluster runs a subcommand of "holdfast migrate", for which --from is optional. SIGINT or SIGTERM cancels it.
func (f *migrateFlags) driveCluster(name string, method subcommand, o migrate.Options) error {
	if o.Rate < 0 {
		return fmt.Errorf("rate %d: want keys per second, or 0 for no limit", o.Rate)
	}
	m, err := f.migrator(o)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // restore the default signal handling, so that a second signal kills the process
	err = method(m, ctx)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("interrupted, and nothing is lost: run holdfast migrate %s again", name)
	}
	return explainLogin(cli.ExplainCertificate(err))
}

func (f *migrateFlags) migrator(o migrate.Options) (m *migrate.Migrator, err error) {
	o.ShowKeys = f.ShowKeys
	m = &migrate.Migrator{Options: o, Out: os.Stdout}
	if f.From != "" {
		m.Source, err = f.ParseSource("--from", f.From)
		if err != nil {
			return nil, err
		}
	}
	m.Cluster, err = servers(&f.ClusterFlags, "to", f.To)
	if err != nil {
		return nil, err
	}
	for _, node := range m.Cluster.URLs {
		if node.DB > 0 && f.From != "" && node.DB != m.Source.URL.DB {
			return nil, fmt.Errorf("--to names database %d, but keys keep the number of their database: only --from chooses one", node.DB)
		}
	}
	return m, nil
}

type migrateCheck struct{ migrateFlags }

func (c *migrateCheck) Run() error {
	return c.drive("check", (*migrate.Migrator).Check, migrate.Options{})
}

type migrateStatus struct{ migrateFlags }

func (s *migrateStatus) Run() error {
	return s.driveCluster("status", (*migrate.Migrator).Status, migrate.Options{})
}

// discardFlag holds --discard, which overrides the refusal to delete keys that may be the only copy.
type discardFlag struct {
	Discard bool `env:"-" help:"Delete or overwrite keys although they may be the only copy. The refusal without this flag names them."`
}

type migrateAbort struct {
	migrateFlags
	discardFlag
}

func (a *migrateAbort) Run() error {
	return a.driveCluster("abort", (*migrate.Migrator).Abort, migrate.Options{Discard: a.Discard})
}

type migrateStart struct {
	migrateFlags
	Rate   int  `env:"-" help:"Copy at most this many keys per second. Default: no limit." placeholder:"N"`
	Follow bool `env:"-" help:"Keep copying what agents write until the switch, so that the set of changed keys at the source stays small."`
	Force  bool `env:"-" help:"Start although the cluster or a shared source may run out of memory, or an agent is not participating."`
	discardFlag
}

func (s *migrateStart) Run() error {
	o := migrate.Options{Rate: s.Rate, Follow: s.Follow, Force: s.Force, Overfill: s.Force, Discard: s.Discard}
	return s.drive("start", (*migrate.Migrator).Start, o)
}

// holdFlags holds the flags of the subcommands switch and back, which briefly hold client commands while the
// authoritative side changes.
type holdFlags struct {
	Hold  time.Duration `env:"-" help:"Give up if commands would be held for longer." default:"750ms"`
	Force bool          `env:"-" help:"Switch although a client or an agent is not participating or, in a rollback, the keys may not fit into the source."`
	discardFlag
}

func (h holdFlags) options() (migrate.Options, error) {
	if h.Hold <= 0 || h.Hold > time.Minute {
		return migrate.Options{}, fmt.Errorf("hold %v: want more than 0, and at most 1m", h.Hold)
	}
	return migrate.Options{Hold: h.Hold, Force: h.Force, Overfill: h.Force, Discard: h.Discard}, nil
}

type migrateSwitch struct {
	migrateFlags
	holdFlags
	DeclaredKeys bool `env:"-" help:"Trust scripts to write only to their KEYS. Otherwise all keys are copied during the hold if a script has just run."`
}

func (s *migrateSwitch) Run() error {
	o, err := s.options()
	if err != nil {
		return err
	}
	o.DeclaredKeys = s.DeclaredKeys
	return s.drive("switch", (*migrate.Migrator).Switch, o)
}

type migrateBack struct {
	migrateFlags
	holdFlags
}

func (b *migrateBack) Run() error {
	o, err := b.options()
	if err != nil {
		return err
	}
	return b.drive("back", (*migrate.Migrator).Back, o)
}
