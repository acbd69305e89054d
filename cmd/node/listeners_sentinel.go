package main

import (
	"fmt"
	"net"

	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/cli"
)

// sentinelListeners says which clients a node's Sentinel port takes: those that its other ports take. Where --tls-listen keeps
// plaintext to one address, such as loopback, the Sentinel port does not offer it at another.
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

// checkSentinelListen refuses port 0 too, since clients are told the port of the setting.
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
