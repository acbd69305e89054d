package main

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"syscall"

	"holdfast/cluster/socket"
	"holdfast/cmd/node/internal/localhost"
	"holdfast/resp"
)

// listeners is a group of listeners that serve one purpose, such as HTTP, at several addresses.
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

// ports holds the listeners of a node or an agent, except for the bus between nodes. There is always a client listener;
// the Sentinel and HTTP groups may be empty.
type ports struct{ clients, sentinel, http listeners }

func (p *ports) Close() {
	p.clients.Close()
	p.sentinel.Close()
	p.http.Close()
}

// serve accepts connections on all listeners in the background. The returned channel receives the error with which each
// accept loop exits.
func (p *ports) serve(server *resp.Server, httpServer *http.Server) <-chan error {
	failed := make(chan error, len(p.clients)+len(p.sentinel)+len(p.http))
	for _, l := range p.clients {
		go func() { failed <- server.Serve(l) }()
	}
	for _, l := range p.sentinel {
		go func() { failed <- server.ServeSentinel(l) }()
	}
	for _, l := range p.http {
		go func() { failed <- fmt.Errorf("serve HTTP: %w", httpServer.Serve(l)) }()
	}
	return failed
}

// endpoint is an address from the settings at which to listen, and how to do so.
type endpoint struct {
	purpose          string // prefix of the error message if listening fails
	network, address string
	list             *listeners                      // the group to which opened listeners are appended
	withTLS          func(net.Listener) net.Listener // wraps a listener in TLS; nil without TLS
}

// listenFunc opens a listener, like net.Listen. It must return a listener that package net has created, not a wrapper,
// because socket.WrapListener requires that.
type listenFunc func(network, address string) (net.Listener, error)

// listenAll opens each endpoint that has an address. Endpoints at 127.0.0.1 are then also opened at ::1, where
// possible. That step comes last, so that it never takes the address of an endpoint that names ::1 explicitly. The
// caller closes the endpoints' listener groups, also after an error.
func listenAll(endpoints []endpoint, listen listenFunc, log *slog.Logger) error {
	var optional []endpoint
	for _, e := range endpoints {
		if e.address == "" {
			continue
		}
		bound, err := e.open(listen)
		if err != nil {
			return fmt.Errorf("%s: %w", e.purpose, err)
		}
		if e.network != "tcp" {
			continue
		}
		e.address = localhost.IPv6(bound.String()) // use the bound address, because the setting may have port 0
		if e.address != "" {
			optional = append(optional, e)
		}
	}
	for _, e := range optional {
		_, err := e.open(listen)
		if errors.Is(err, syscall.EADDRINUSE) {
			localhost.WarnInUse(log, e.address)
		} else if err != nil { // failing to listen at ::1 is expected on a host without IPv6, where localhost means 127.0.0.1
			log.Debug("not listening at ::1", "error", err)
		}
	}
	return nil
}

func (e endpoint) open(listen listenFunc) (net.Addr, error) {
	l, err := listen(e.network, e.address)
	if err != nil {
		return nil, err
	}
	l = socket.WrapListener(l)
	if e.withTLS != nil {
		l = e.withTLS(l)
	}
	*e.list = append(*e.list, l)
	return l.Addr(), nil
}
