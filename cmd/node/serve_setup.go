package main

import (
	"log/slog"
	"slices"

	"holdfast/cluster"
	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/internal/certs"
	"holdfast/cmd/node/internal/console"
	"holdfast/fsm"
	"holdfast/resp"
)

// nodeSetup holds the validated configurations that result from a node's settings and the files that they name.
type nodeSetup struct {
	cluster      cluster.Config
	resp         resp.Config
	console      console.Config    // the web console's configuration; Node and Server are set once they exist
	certificates certs.Source      // the TLS certificates for clients; nil without TLS
	schedule     *backups.Schedule // the scheduled backups; nil without --backup-to
	fileUsers    *fsm.Users        // the users in --acl-file; nil without a usable file
}

// setUp validates the node's settings and reads the files that they name. It opens no port, and returns only errors
// that a restart would not fix.
func (s *settings) setUp(log *slog.Logger) (setup *nodeSetup, err error) {
	setup = new(nodeSetup)
	setup.cluster, setup.resp, err = s.configs()
	if err != nil {
		return nil, err
	}
	setup.cluster.Logger = log
	setup.resp.Given = s.given
	setup.resp.EmptiesPassword = s.EmptyRequirepass || slices.Contains(s.given, "requirepass")
	s.ReloadErrors = new(certs.ReloadErrors)
	setup.certificates, err = s.certificates(log)
	if err != nil {
		return nil, err
	}
	setup.console, err = s.consoleConfig(setup.certificates, log)
	if err != nil {
		return nil, err
	}
	setup.schedule, err = s.backups(&setup.cluster, log)
	if err != nil {
		return nil, err
	}
	setup.console.Backups = setup.schedule
	if setup.console.URL != "" {
		log.Info("console", "url", setup.console.URL)
	}
	s.Upgrade.Warn(log)
	if s.Pprof && s.HTTP == "" {
		log.Warn("pprof is ignored without http")
	}
	if s.LogStore != "" {
		log.Warn("log-store is ignored, since the log is always a WAL")
	}
	warnOfPassword(log, s.Requirepass, "HOLDFAST_REQUIREPASS", "HOLDFAST_PASSWORD")
	setup.fileUsers, err = s.firstUsers(log)
	if err != nil {
		return nil, err
	}
	setup.cluster.FirstUsers = s.keepPassword(setup.fileUsers, log)
	s.restoreWithOwnUsers(&setup.cluster, log)
	setup.cluster.Credentials, err = s.credentials(log, setup.cluster.Bus)
	if err != nil {
		return nil, err
	}
	return setup, nil
}
