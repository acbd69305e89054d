package main

import (
	"fmt"
	"net"

	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/cli"
)

// sentinelListeners returns the Sentinel port's address in the field Plain if that port accepts plaintext clients, and
// in TLS if it accepts TLS clients. It follows the Redis ports: with --tls-listen, the Sentinel port accepts plaintext
// only if --listen does and has the same host, such as loopback.
func (s *settings) sentinelListeners() (l status.Listeners) {
	data := s.dataListeners()
	plainHost, _, _ := net.SplitHostPort(data.Plain)
	host, _, _ := net.SplitHostPort(s.SentinelListen)
	if s.TLSListen == "" || data.Plain != "" && host == plainHost {
		l.Plain = s.SentinelListen
	}
	if data.TLS != "" {
		l.TLS = s.SentinelListen
	}
	return l
}

// checkSentinelListen validates --sentinel-listen, which may be empty. It refuses port 0, because clients are told the
// configured port rather than the bound one.
func checkSentinelListen(address string) error {
	if address == "" {
		return nil
	}
	_, port, err := cli.SplitPort("sentinel-listen", address)
	if err == nil && (port < 1 || port > 65535) {
		return fmt.Errorf("sentinel-listen %s: want a port from 1 to 65535", address)
	}
	return err
}
