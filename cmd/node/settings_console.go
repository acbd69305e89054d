package main

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"time"

	"holdfast/cmd/node/internal/certs"
	"holdfast/cmd/node/internal/console"
	"holdfast/cmd/node/internal/web"
)

// consoleConfig returns the web console's configuration, except for the fields Node, Server and Backups, which the
// caller sets later.
func (s *settings) consoleConfig(certificates certs.Source, log *slog.Logger) (c console.Config, err error) {
	c = console.Config{Log: log, Version: version, Authorized: web.Authorized}
	scheme := "http://"
	if certificates != nil {
		scheme = "https://"
		c.Certificate = func() time.Time { return certificates().Expiry }
	}
	for _, address := range []string{s.HTTP, s.Announce, s.Advertise, s.Listen} {
		if host, _, _ := net.SplitHostPort(address); host != "" && !net.ParseIP(host).IsUnspecified() {
			c.Hosts = append(c.Hosts, host)
		}
	}
	machine, _ := os.Hostname()
	c.Hosts = append(c.Hosts, machine)
	switch {
	case s.ConsoleURL != "" && s.HTTP == "":
		return c, errors.New("console-url needs --http")
	case s.ConsoleURL != "":
		c.URL, err = console.ParseURL(s.ConsoleURL)
		if err != nil {
			return c, fmt.Errorf("console-url: %w", err)
		}
	case s.HTTP != "":
		_, port, _ := net.SplitHostPort(s.HTTP)
		c.URL = scheme + net.JoinHostPort(c.Hosts[0], port)
	}
	return c, nil
}
