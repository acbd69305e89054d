package main

import (
	"cmp"
	"log/slog"
	"net"

	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/certs"
	"holdfast/internal/starttls"
)

// dataListeners returns the addresses at which the node accepts Redis clients without and with TLS.
func (s *settings) dataListeners() (l status.Listeners) {
	if s.TLSListen != s.Listen {
		l.Plain = s.Listen
	}
	if s.TLSCert != "" {
		l.TLS = cmp.Or(s.TLSListen, s.Listen)
	}
	return l
}

// listen opens a node's client, Sentinel and HTTP ports. c supplies the operator's certificates, and is nil without any.
// Each port that accepts plaintext also encrypts for agents and tools: see package starttls.
func (s *settings) listen(c certs.Source, log *slog.Logger) (ports, error) {
	selfMade, err := starttls.NewServerConfig()
	if err != nil {
		return ports{}, err
	}
	plain := certs.Port{SelfMade: selfMade, Protocol: starttls.RESP()}
	clientPort := func(acceptsPlain bool) (port certs.Port) {
		if acceptsPlain {
			port = plain
		}
		port.TLS = c.Select(certs.Configs.ForClients)
		return port
	}
	httpPort := certs.Port{TLS: c.Select(certs.Configs.ForHTTP), SelfMade: selfMade, Protocol: starttls.HTTP()}
	var p ports
	var onlyPlain string
	if s.TLSListen != "" {
		onlyPlain = s.dataListeners().Plain
	}
	err = listenAll([]endpoint{
		{"listen for clients", "tcp", onlyPlain, &p.clients, plain.Wrap},
		{"listen for clients", "tcp", cmp.Or(s.TLSListen, s.Listen), &p.clients, clientPort(s.TLSListen == "").Wrap},
		{"sentinel-listen", "tcp", s.SentinelListen, &p.sentinel, clientPort(s.sentinelListeners().Plain != "").Wrap},
		{"listen for HTTP", "tcp", s.HTTP, &p.http, httpPort.Wrap},
	}, net.Listen, log)
	if err != nil {
		p.Close()
		return ports{}, err
	}
	return p, nil
}
