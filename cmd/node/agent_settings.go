package main

import (
	"crypto/rand"
	"fmt"
	"log/slog"
	"time"

	"holdfast/cluster/agent"
	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/migrate"
	"holdfast/resp"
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
	r.SocketAdmits = a.hasSocketAccess()
	r.LocalUsers, err = openGate(a.LocalUsers, a.localUsersPlace, "agent")
	if err != nil {
		return r, err
	}
	r.MaxClients = a.MaxClients
	r.CommitTimeout = a.CommitTimeout
	r.AuthTimeout = min(r.AuthTimeout+a.CommitTimeout, time.Hour) // a client's login may have to wait for a node
	// Keep the agent's query buffer limit 1 MiB below the default, which a node is assumed to have until it reports its
	// own. The margin is for what the agent adds to a client's command.
	r.QueryBufferBytes -= 1 << 20
	return r, r.Validate()
}
