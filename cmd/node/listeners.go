package main

import (
	"cmp"
	"net"
	"strings"

	"holdfast/cluster/socket"
	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/certs"
)

// listeners are the ports for clients.
type listeners []net.Listener

func (l listeners) Close() {
	for _, one := range l {
		one.Close()
	}
}

func (l listeners) String() string {
	var addresses []string
	for _, one := range l {
		addresses = append(addresses, one.Addr().String())
	}
	return strings.Join(addresses, ",")
}

// dataListeners says which clients listenForClients takes where.
func (s *settings) dataListeners() (l status.Listeners) {
	if s.TLSListen != s.Listen {
		l.Plain = s.Listen
	}
	if s.TLSCert != "" {
		l.TLS = cmp.Or(s.TLSListen, s.Listen)
	}
	return l
}

// listenForClients opens the ports of a node.
func (s *settings) listenForClients(c certs.Source) (listeners, error) {
	if s.TLSListen == "" || s.TLSListen == s.Listen {
		l, err := c.Listen(s.Listen, certs.Configs.ForClients, s.TLSListen == "")
		return listeners{l}, err
	}
	plain, err := socket.Listen(s.Listen)
	if err != nil {
		return nil, err
	}
	secure, err := c.Listen(s.TLSListen, certs.Configs.ForClients, false)
	if err != nil {
		plain.Close()
		return nil, err
	}
	return listeners{plain, secure}, nil
}
