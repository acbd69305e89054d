package main

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"time"

	"holdfast/cluster"
	"holdfast/cluster/peertls"
	"holdfast/cluster/storage"
	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/precheck"
	"holdfast/cmd/node/internal/retry"
)

// node checks whether a node could start with the settings s. It mirrors the steps of serveCommand.Run.
func (r *startCheck) node(s *settings) error {
	if err := r.substituteSecret(s); err != nil {
		return err
	}
	setup, err := s.setUp(r.log)
	if err != nil {
		return err
	}
	r.warnOfCertificates(s, setup)
	lock := filepath.Join(s.Dir, storage.LockFile)
	err = cmp.Or(r.service.CanMake(s.Dir), precheck.CanChange(lock), precheck.CanChange(filepath.Join(s.Dir, storage.RaftDir)),
		r.sandbox.CanWrite(s.Dir), storage.CheckIdentity(storage.Config{Dir: s.Dir, FS: setup.cluster.FS}, s.ID))
	if err != nil {
		return fmt.Errorf("dir: %w", err)
	}
	addresses := map[string]string{"listen": s.Listen, "sentinel-listen": s.SentinelListen, "http": s.HTTP, "bus": setup.cluster.Bus}
	if s.TLSListen != s.Listen {
		addresses["tls-listen"] = s.TLSListen
	}
	isOld := func(p precheck.Process) bool { return p.HasOpen(lock) || p.HasArgument(r.file) }
	if err := precheck.Ports(addresses, isOld, r.log); err != nil {
		return err
	}
	return r.tryFirstStart(setup.cluster)
}

// warnOfCertificates warns of certificates that do not prevent the node's start, but that clients or other nodes will
// refuse, or that expire soon.
func (r *startCheck) warnOfCertificates(s *settings, setup *nodeSetup) {
	warn := func(name string, expiry time.Time) {
		warner := peertls.ExpiryWarner{Log: r.log.With("certificate", name), Soon: "certificate expires soon", Expired: "certificate has expired"}
		warner.Check(expiry)
	}
	if setup.cluster.Credentials != nil {
		warn("--peer-cert", setup.cluster.Credentials().Expires)
	}
	if setup.certificates == nil {
		return
	}
	for _, c := range setup.certificates().Certificates {
		warn(c.Name, c.Expires)
	}
	host, _, _ := net.SplitHostPort(s.Announce)
	if err := setup.certificates().CheckServer(host); err != nil {
		r.log.Warn("clients will refuse the certificate", "error", err)
	}
}

// substituteSecret keeps "holdfast check" from creating a missing --secret-file, which settings.setUp would otherwise
// do. It verifies that the service could create the file, and puts a throwaway secret into s instead.
func (r *startCheck) substituteSecret(s *settings) error {
	if !s.generatesSecret() {
		return nil
	}
	if err := r.service.CanCreateIn(filepath.Dir(s.SecretFile)); err != nil {
		return fmt.Errorf("secret-file: it is missing, and cannot be generated: %w", cli.WithoutPath(err))
	}
	r.log.Warn("secret-file is missing, so the start generates a new secret, with which the node reaches no node that has another")
	s.SecretFile, s.Secret = "", peertls.NewSecret()
	return nil
}

// restoreTimeout bounds the check's wait for a backup store that is down. The timeout does not fail the check, because
// an unreachable store does not abort a real start either.
const restoreTimeout = time.Minute

// tryFirstStart examines the backups if the node may have to bootstrap a cluster, and returns only errors of a restore
// that a retry would not fix. It skips a node that finds a node of --join listening, because that one has a cluster
// already or has passed the same check.
func (r *startCheck) tryFirstStart(c cluster.Config) error {
	if cli.HoldsMember(c.Dir) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), restoreTimeout)
	defer cancel()
	var objection error
	if c.Objection != nil {
		objection = c.Objection(ctx)
	}
	if c.Seed == nil && objection == nil || slices.ContainsFunc(c.Join, isListening) {
		return nil
	}
	if objection != nil {
		r.log.Warn("the node can join a cluster, but will not form a new one", "reason", objection)
		return nil
	}
	if _, err := c.Seed(ctx); retry.IsFinal(err) {
		return err
	}
	return nil
}

func isListening(address string) bool {
	conn, err := net.DialTimeout("tcp", address, time.Second)
	if err == nil {
		conn.Close()
	}
	return err == nil
}

// agent checks whether an agent could start with the settings a. It mirrors the steps of agentCommand.Run.
func (r *startCheck) agent(a *agentCommand) error {
	setup, err := a.setUp(r.log)
	if err != nil {
		return err
	}
	if a.UnixSocket != "" {
		if err := cmp.Or(checkSocketPath(a.UnixSocket), r.service.CanCreateIn(filepath.Dir(a.UnixSocket))); err != nil {
			return fmt.Errorf("unix-socket: %w", err)
		}
	}
	if setup.socket.gid >= 0 {
		if err := r.service.CanGiveGroup(setup.socket.gid, filepath.Dir(a.UnixSocket)); err != nil {
			return fmt.Errorf("unix-socket-group: %w", err)
		}
	}
	isOld := func(p precheck.Process) bool { return p.HasArgument(string(cli.AgentRole)) }
	return precheck.Ports(map[string]string{"listen": a.tcpAddress(), "sentinel-listen": a.SentinelListen, "http": a.HTTP}, isOld, r.log)
}
