package main

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"holdfast/cluster"
	"holdfast/cmd/node/internal/bugreport"
	"holdfast/cmd/node/internal/certs"
	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/console"
	"holdfast/cmd/node/internal/proc"
	"holdfast/cmd/node/internal/retry"
	"holdfast/cmd/node/internal/web"
	"holdfast/resp"
)

// serveCommand is "holdfast serve", the default subcommand, which runs a node.
type serveCommand struct {
	settings

	// holdfast debug collects these.
	shownFlags map[string]any
	recentLog  *bugreport.Log
}

// Run runs a node, and re-executes the process after a failure that only a restart fixes.
func (s *serveCommand) Run() error {
	s.recentLog = new(bugreport.Log)
	d := newDaemon(s.LogFormat, s.LogLevel, s.recentLog.Handler())
	defer d.flush()
	slog.SetDefault(d.log)
	setup, err := s.setUp(d.log)
	if err != nil {
		return configError{err}
	}
	err = s.serve(d, setup)
	switch {
	case errors.Is(err, cluster.ErrRejoin), errors.Is(err, cluster.ErrTransferStuck):
		return d.restart(err)
	case retry.IsFinal(err): // the restore from a backup has failed, and would fail again after a restart
		return configError{err}
	}
	return err
}

// Help returns the detailed text of --help, with examples for setting up a node by hand.
func (*serveCommand) Help() string {
	return `Without flags, this runs one durable node on 127.0.0.1:6379, with its data in ./holdfast-data. For three nodes on the hosts
a, b and c, only the id differs:

    holdfast --id a --dir /var/lib/holdfast --listen :6379 --http :8080 --join a,b,c --secret-file /etc/holdfast.secret

The first node generates the secret; copy the file to the others before you start them. Remote clients need a password
(HOLDFAST_REQUIREPASS), which applies to the whole cluster.`
}

// serve runs a node until a signal, the command SHUTDOWN or a failure stops it, and then closes everything that it has
// opened.
func (s *serveCommand) serve(d *daemon, setup *nodeSetup) error {
	log := d.log
	files, err := proc.NodeDescriptors()
	if err != nil {
		return err
	}
	fitDescriptors(&setup.resp, files, log)
	setup.cluster.MaxHandshakes = files.Handshakes
	setup.cluster.ProcessorUse = proc.ProcessorUse()
	setup.cluster.Wakeups = proc.Wakeups()
	setup.cluster.ProbeIdleDisk = true

	// Open the ports first, so that a node which cannot bind them neither joins a cluster nor reports a successful
	// start.
	ports, err := s.listen(setup.certificates, log)
	if err != nil {
		return err
	}
	defer ports.Close()

	memory := s.tuneMemory(&setup.cluster, log)
	ofChart, err := s.chartUsers(setup.fileUsers)
	if err != nil {
		return configError{err}
	}
	node, err := s.openNode(setup.cluster, log)
	if err != nil {
		return err
	}
	go ofChart.addTo(node, log)
	server := resp.New(setup.resp, node, log)
	memory.attach(server)
	go proc.FollowMemory(setup.cluster.Memory, log, node.SetMemory)
	if s.Upgrade.Password != "" {
		server.AcceptFormerPassword(s.Upgrade.Password)
	}
	stopBackups := func() {}
	if setup.schedule != nil {
		stopBackups = setup.schedule.Start(node)
	}
	s.describeHealth(node, server, setup.certificates, setup.schedule)
	setup.console.Node, setup.console.Server = node, server
	collector := &bugreport.Collector{
		Node: node, Server: server, Release: version, Flags: s.shownFlags, Log: s.recentLog,
		Metrics: web.Metrics(node, server, setup.certificates, setup.schedule),
	}
	setup.console.BugReport = collector.Collect
	ui := console.New(setup.console)
	defer ui.Close()
	node.Listen(broadcastRouter{server, ui})

	routes := web.Handler(node, server, setup.certificates, setup.schedule, s.Pprof)
	routes = web.WithConsole(routes, ui, setup.certificates)
	httpServer := web.NewServer(web.AlsoUnder(setup.console.Path(), routes), log, files.HTTP)
	defer httpServer.Close()
	failed := ports.serve(server, httpServer)
	if setup.fileUsers != nil {
		go s.compareUsers(node, server, setup.fileUsers, log)
	}
	if setup.certificates != nil {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		names := strings.TrimSuffix(s.TLSCert+" or "+s.TLSCA, " or ")
		go setup.certificates.WatchClientCAs(ctx, server.TrustClients)
		go certs.WarnOfExpiry(ctx, log, names, func() time.Time { return setup.certificates().Expiry })
	}
	logLocalUsers(&setup.resp, log)
	log.Info("serving", "version", version, "clients", ports.clients.String(), "tls", setup.certificates != nil, "dir", s.Dir)

	err = d.wait(server.ShutdownAsked(), node.Done(), failed)
	stopBackups()
	return errors.Join(err, stop(node, server, log))
}

func (s *serveCommand) openNode(config cluster.Config, log *slog.Logger) (*cluster.Node, error) {
	// Create cli.SettledFile in a new data directory before cluster.Open, which can fail or be killed after it has
	// written the node's identity. Without the file, the next start would take the directory for an earlier release's,
	// and parse the settings by that release's rules too. Errors are ignored, because Open reports what is wrong with
	// the directory.
	if !cli.HoldsNode(s.Dir) {
		if err := config.FS.MkdirAll(s.Dir); err == nil {
			s.Upgrade.Settle(s.Dir)
		}
	}
	node, err := cluster.Open(context.Background(), config)
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		// An unwritable data directory is a configuration error, such as a --dir outside the systemd unit's
		// ReadWritePaths.
		return nil, configError{err}
	}
	if err != nil {
		return nil, err
	}
	if err := s.Upgrade.Settle(s.Dir); err != nil {
		log.Warn("mark the data directory", "file", cli.SettledFile, "error", err)
	}
	if status := node.Status(); status.ClusterID != "" {
		if err := cli.AuditRecovery(s.Dir, status.NodeID, status.ClusterID, log); err != nil {
			log.Warn("add holdfast recover to the audit trail", "error", err)
		}
	}
	// Collect garbage and return it to the system. cluster.Open has read whole log segments, and if a collection
	// counted a segment as live, the heap could grow to five times the segment's size. If the process were then killed,
	// clients would wait until the kernel had freed all that memory.
	go debug.FreeOSMemory()
	return node, nil
}

// stop shuts a node down gracefully: it transfers leadership, drains the clients and closes the node. The transfer
// comes first, so that the other nodes' clients do not have to wait for an election.
func stop(node *cluster.Node, server *resp.Server, log *slog.Logger) error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	if len(node.Status().Members) > 1 {
		transfer, cancel := context.WithTimeout(ctx, 2*time.Second)
		if err := node.TransferLeadership(transfer); err != nil {
			log.Warn("leadership transfer failed; followers will elect a leader after shutdown", "error", err)
		}
		cancel()
	}
	if err := server.Shutdown(ctx); err != nil {
		log.Warn("drain timed out; closing the remaining clients", "error", err)
		server.Close()
	}
	return node.Close()
}
