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

// listeners serve one purpose at several addresses.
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

// ports are the listeners of a node or an agent, apart from the bus. Only clients is never empty.
type ports struct{ clients, sentinel, http listeners }

func (p *ports) Close() {
	p.clients.Close()
	p.sentinel.Close()
	p.http.Close()
}

// serve accepts connections in the background. The channel gets the error with which each listener ends.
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

// endpoint is an address in the settings.
type endpoint struct {
	purpose          string // begins an error
	network, address string
	list             *listeners                      // gets the listeners
	withTLS          func(net.Listener) net.Listener // nil without TLS
}

// listenFunc is net.Listen, or returns its listeners.
type listenFunc func(network, address string) (net.Listener, error)

// listenAll opens the endpoints that have an address. It then opens those at 127.0.0.1 at ::1 too, where it can. That comes last, so
// that it takes no address from an endpoint that names ::1 itself. The caller closes the lists, also after an error.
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
		e.address = localhost.IPv6(bound.String()) // the setting may have port 0
		if e.address != "" {
			optional = append(optional, e)
		}
	}
	for _, e := range optional {
		_, err := e.open(listen)
		if errors.Is(err, syscall.EADDRINUSE) {
			localhost.WarnInUse(log, e.address)
		} else if err != nil { // as on a host without IPv6, where localhost means 127.0.0.1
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
