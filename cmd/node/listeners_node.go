package main

import (
	"cmp"
	"crypto/tls"
	"log/slog"
	"net"

	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/certs"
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

// listen opens a node's client, Sentinel and HTTP ports. c supplies the certificates, and is nil without TLS.
func (s *settings) listen(c certs.Source, log *slog.Logger) (ports, error) {
	withTLS := func(choose func(certs.Configs) *tls.Config, plain bool) func(net.Listener) net.Listener {
		return func(l net.Listener) net.Listener { return c.Wrap(l, choose, plain) }
	}
	var p ports
	var onlyPlain string
	if s.TLSListen != "" {
		onlyPlain = s.dataListeners().Plain
	}
	err := listenAll([]endpoint{
		{"listen for clients", "tcp", onlyPlain, &p.clients, nil},
		{"listen for clients", "tcp", cmp.Or(s.TLSListen, s.Listen), &p.clients, withTLS(certs.Configs.ForClients, s.TLSListen == "")},
		{"sentinel-listen", "tcp", s.SentinelListen, &p.sentinel, withTLS(certs.Configs.ForClients, s.sentinelListeners().Plain != "")},
		{"listen for HTTP", "tcp", s.HTTP, &p.http, withTLS(certs.Configs.ForHTTP, true)},
	}, net.Listen, log)
	if err != nil {
		p.Close()
		return ports{}, err
	}
	return p, nil
}
