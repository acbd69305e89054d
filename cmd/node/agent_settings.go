package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"holdfast/cluster/agent"
	"holdfast/cmd/node/internal/certs"
	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/migrate"
	"holdfast/resp"
	"holdfast/resp/text"
)

// agentSetup holds the validated configurations that result from an agent's settings and the files that they name.
type agentSetup struct {
	upstream agent.Config
	resp     resp.Config
	socket   socketAccess
	relay    migrate.RelayConfig // configures the migration proxy; zero without --migrate-from
}

// setUp validates the agent's settings and reads the files that they name. It opens no port, and returns only errors
// that a restart would not fix.
func (a *agentCommand) setUp(log *slog.Logger) (setup agentSetup, err error) {
	setup.upstream, setup.resp, err = a.configs(log)
	if a.MigrateFrom == "" && a.SourceTLS != (cli.SourceTLS{}) {
		log.Warn("the source-tls settings are ignored without migrate-from")
	}
	if err != nil {
		return setup, err
	}
	setup.socket, err = a.socketAccess(log)
	setup.resp.SocketAccess = setup.socket.label()
	if err != nil || a.MigrateFrom == "" {
		return setup, err
	}
	source, err := a.ParseSource("--migrate-from", a.MigrateFrom)
	if err != nil {
		return setup, err
	}
	setup.relay = migrate.RelayConfig{Source: source, Process: rand.Text(), Timeout: a.CommitTimeout, Log: log}
	setup.upstream.Source = setup.relay.AgentName()
	return setup, nil
}

// configs returns validated configurations for the two halves of an agent: package agent, which talks to the nodes, and
// package resp, which serves the clients.
func (a *agentCommand) configs(log *slog.Logger) (agent.Config, resp.Config, error) {
	if a.CommitTimeout <= 0 {
		return agent.Config{}, resp.Config{}, fmt.Errorf("commit-timeout %v: want more than 0", a.CommitTimeout)
	}
	r, err := a.respConfig()
	if err != nil {
		return agent.Config{}, r, err
	}
	c, err := a.upstreamConfig(log)
	return c, r, err
}

func (a *agentCommand) respConfig() (r resp.Config, err error) {
	r = resp.DefaultConfig()
	if a.Listen == cli.NoAddress {
		err = a.checkListenNone()
	} else {
		r.Bind, r.Port, err = cli.SplitPort("listen", a.Listen)
	}
	if err != nil {
		return r, err
	}
	if err := checkSentinelListen(a.SentinelListen); err != nil {
		return r, err
	}
	r.Build = version
	r.Announce = a.Announce
	r.EmulateCluster = a.ClusterMode == "emulated"
	r.Migrating = a.MigrateFrom != ""
	r.ProtectedMode = a.ProtectedMode == "yes"
	r.MaxClients = a.MaxClients
	r.CommitTimeout = a.CommitTimeout
	r.AuthTimeout = min(r.AuthTimeout+a.CommitTimeout, time.Hour) // a client's login may have to wait for a node
	// Keep the agent's query buffer limit 1 MiB below the default, which a node is assumed to have until it reports its
	// own. The margin is for what the agent adds to a client's command.
	r.QueryBufferBytes -= 1 << 20
	return r, r.Validate()
}

func (a *agentCommand) upstreamConfig(log *slog.Logger) (c agent.Config, err error) {
	host, _ := os.Hostname()
	c = agent.Config{
		Name:     "holdfast-agent@" + host,
		Host:     host,
		Release:  version,
		User:     a.User,
		Password: a.password,
		Stay:     a.Nearest == "no",
		Timeout:  a.CommitTimeout,
		MaxBytes: 64 << 20,
		Logger:   log,
	}
	c.Nodes, err = a.Addresses()
	if err != nil {
		return c, err
	}
	if len(c.Nodes) == 0 {
		//lint:ignore ST1005 this is kong's text for a required flag
		return c, errors.New("missing flags: --nodes=HOST[:PORT],...")
	}
	if err := a.checkPassword(log); err != nil {
		return c, err
	}
	if !a.TLS {
		if len(a.TLSFiles()) > 0 {
			log.Warn("tls-ca, tls-cert and tls-key are ignored without --tls, so the connections to the nodes are not encrypted")
		}
		return c, nil
	}
	c.TLS, err = certs.Resuming(log, a.TLSFiles(), a.TLSConfig)
	return c, err
}

// checkPassword reads the agent's password once at startup, and warns of likely mistakes, such as an empty password
// file or quotes around the password.
func (a *agentCommand) checkPassword(log *slog.Logger) error {
	password, err := a.ReadPassword()
	switch {
	case errors.As(err, new(*text.Error)):
		log.Warn("the password file is not text, so its bytes are the password", "error", err)
	case err != nil:
		return err
	case password == "" && a.PasswordFile != "":
		log.Warn("the password file is empty")
	}
	warnOfPassword(log, password, "HOLDFAST_PASSWORD", "HOLDFAST_REQUIREPASS")
	return nil
}

// password returns the password with which the agent logs in to the nodes. It rereads --password-file on every call,
// because the password can be rotated while the agent runs.
func (a *agentCommand) password() (string, error) {
	password, err := a.ReadPassword()
	if errors.As(err, new(*text.Error)) { // the file is not text; checkPassword warns of that at startup
		return password, nil
	}
	return password, err
}
