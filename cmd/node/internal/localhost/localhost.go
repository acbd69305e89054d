// Package localhost implements the rule that a server at 127.0.0.1 also listens at ::1. The name localhost resolves to
// both, and some clients dial only its first address.
//
// The rule is not limited to default settings, because the files of holdfast init and the nodes of holdfast local name
// 127.0.0.1 explicitly.
package localhost

import (
	"log/slog"
	"net"
)

// IPv6 returns [::1]:PORT for a HOST:PORT at which package net listens on 127.0.0.1, and "" for any other address.
func IPv6(address string) string {
	resolved, err := net.ResolveTCPAddr("tcp", address)
	if err != nil || !resolved.IP.Equal(net.IPv4(127, 0, 0, 1)) {
		return ""
	}
	resolved.IP = net.IPv6loopback
	return resolved.String()
}

// WarnInUse logs that another process already listens at address, a [::1]:PORT that the function IPv6 has returned.
func WarnInUse(log *slog.Logger, address string) {
	log.Warn("this port is in use at ::1, so clients that dial localhost may reach another server; "+
		"stop that server, or have clients dial 127.0.0.1", "address", address)
}
