package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/move"
	"holdfast/cmd/node/internal/typed"
)

// migrateCommand drives a move from Redis without downtime: see package move.
type migrateCommand struct {
	Start  migrateStart  `cmd:"" help:"Copy the source into the empty cluster, while agents mark what they write."`
	Status migrateStatus `cmd:"" help:"Print the phase of the move, and the agents."`
	Switch migrateSwitch `cmd:"" help:"Hold commands for a moment, copy the rest, and change all agents over to the cluster."`
	Abort  migrateAbort  `cmd:"" help:"Before the switch: delete the copy, and leave the source as it was."`
}

func (migrateCommand) Help() string {
	return `First redeploy each instance of the application with an agent that relays to the old Redis:

    holdfast agent --nodes a,b,c --move-from redis://old:6379

Then:

    holdfast migrate start  --from redis://old:6379 --to redis://a:6379
    holdfast migrate switch --from redis://old:6379 --to redis://a:6379

Each subcommand may be interrupted and repeated. To keep passwords out of the command line, use the
variables HOLDFAST_FROM and HOLDFAST_TO.`
}

// sourceTLS are the flags for connections to the Redis that an application moves from.
type sourceTLS struct {
	SourceTLSCA   string `name:"source-tls-ca" help:"CA bundle for verifying a rediss:// source. Default: the system's." placeholder:"FILE"`
	SourceTLSCert string `name:"source-tls-cert" help:"Client certificate to present to the source." placeholder:"FILE"`
	SourceTLSKey  string `name:"source-tls-key" help:"Private key of --source-tls-cert." placeholder:"FILE"`
}

func (s sourceTLS) parseSource(flag, url string) (typed.URL, *tls.Config, error) {
	source, err := typed.ParseURL(url)
	switch {
	case err != nil:
		return source, nil, fmt.Errorf("%s: %w", flag, err)
	case source.DB > 0:
		return source, nil, fmt.Errorf("%s: name no database: a move takes all of them, under the same numbers", flag)
	case (s.SourceTLSCert == "") != (s.SourceTLSKey == ""):
		return source, nil, errors.New("--source-tls-cert and --source-tls-key belong together")
	}
	source.DB = -1
	secure, err := clientTLS{s.SourceTLSCA, s.SourceTLSCert, s.SourceTLSKey}.config(url)
	return source, secure, err
}

// clusterFlags name the cluster that is moved into.
type clusterFlags struct {
	To []string `help:"Any node of the cluster; rediss:// for TLS. Repeat the flag to add nodes to fail over to. Default: ${default}." sep:"none" default:"redis://127.0.0.1:6379" placeholder:"redis://[USER:PASSWORD@]HOST:PORT"`
	clientTLS
}

type migrateStatus struct{ clusterFlags }

func (s *migrateStatus) Run() error { return s.drive(&move.Mover{}, (*move.Mover).Status) }

// drive connects a mover to the cluster, and runs one of its methods until a signal comes.
func (s *clusterFlags) drive(m *move.Mover, method func(*move.Mover, context.Context) error) (err error) {
	for _, url := range s.To {
		node, err := typed.ParseURL(url)
		if err != nil {
			return fmt.Errorf("--to: %w", err)
		}
		m.Cluster.URLs = append(m.Cluster.URLs, node)
	}
	if m.Cluster.TLS, err = s.config(s.To...); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the process
	m.Out = os.Stdout
	return method(m, ctx)
}

// moveFlags name both ends of a move.
type moveFlags struct {
	From string `help:"The old Redis, as the agents' --move-from names it; rediss:// for TLS." placeholder:"redis://[USER:PASSWORD@]HOST:PORT"`
	sourceTLS
	clusterFlags
}

type migrateAbort struct{ moveFlags }

func (a *migrateAbort) Run() error {
	if a.From == "" { // the source may be gone
		return a.drive(&move.Mover{}, (*move.Mover).Abort)
	}
	return a.driveFrom(0, (*move.Mover).Abort)
}

func (a *moveFlags) driveFrom(rate int, method func(*move.Mover, context.Context) error) error {
	switch {
	case a.From == "":
		return errors.New("no source: give --from, or set HOLDFAST_FROM")
	case rate < 0:
		return fmt.Errorf("rate %d: want keys per second, or 0 for no limit", rate)
	}
	source, secure, err := a.parseSource("--from", a.From)
	if err != nil {
		return err
	}
	return a.drive(&move.Mover{Source: keycopy.Server{URLs: []typed.URL{source}, TLS: secure}, Rate: rate}, method)
}

type migrateStart struct {
	moveFlags
	Rate   int  `env:"-" help:"Most keys per second. Default: no limit." placeholder:"N"`
	Follow bool `env:"-" help:"Go on copying what agents write until the switch, so that their marks do not pile up at the source."`
}

func (s *migrateStart) Run() error {
	return s.driveFrom(s.Rate, func(m *move.Mover, ctx context.Context) error { return m.Start(ctx, s.Follow) })
}

type migrateSwitch struct {
	moveFlags
	Hold         time.Duration `env:"-" help:"Give up if commands would be held for longer." default:"750ms"`
	Force        bool          `env:"-" help:"Switch although a client writes to the source without an agent, or an agent takes no part."`
	DeclaredKeys bool          `env:"-" help:"Trust scripts to write only to their KEYS. Otherwise all keys are copied during the hold if a script has just run."`
}

func (s *migrateSwitch) Run() error {
	if s.Hold <= 0 || s.Hold > time.Minute {
		return fmt.Errorf("hold %v: want more than 0, and at most 1m", s.Hold)
	}
	return s.driveFrom(0, func(m *move.Mover, ctx context.Context) error {
		return m.Switch(ctx, move.SwitchOptions{Hold: s.Hold, Force: s.Force, DeclaredKeys: s.DeclaredKeys})
	})
}
