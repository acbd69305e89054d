package main

import (
	"errors"
	"log/slog"
	"os"

	"holdfast/cluster/agent"
	"holdfast/cmd/node/internal/certs"
	"holdfast/resp/text"
)

func (a *agentCommand) upstreamConfig(log *slog.Logger) (c agent.Config, err error) {
	host, _ := os.Hostname()
	c = agent.Config{
		Name:     "holdfast-agent@" + host,
		Host:     host,
		Release:  version,
		User:     a.User,
		Password: a.password,
		StartTLS: true,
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
			log.Warn("tls-ca, tls-cert and tls-key are ignored without --tls, so the nodes are not verified")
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
