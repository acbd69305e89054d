package main

import (
	"context"
	"log/slog"
	"net"

	"holdfast/cmd/node/internal/localhost"
	"holdfast/cmd/node/internal/systemd"
)

// listen opens an agent's ports, reusing the listeners that the previous agent left in systemd's file descriptor store.
func (a *agentCommand) listen(store *systemd.Store, access socketAccess, log *slog.Logger) (ports, error) {
	store.KeepOnly(a.tcpAddress(), a.UnixSocket, a.SentinelListen, a.HTTP,
		localhost.IPv6(a.tcpAddress()), localhost.IPv6(a.SentinelListen), localhost.IPv6(a.HTTP))
	kept := func(network, address string) (net.Listener, error) {
		if network == "unix" {
			return listenKeptUnix(store, address, access)
		}
		return listenKeptTCP(store, address)
	}
	var p ports
	err := listenAll([]endpoint{
		{"listen for clients", "tcp", a.tcpAddress(), &p.clients, nil},
		{"listen for clients", "unix", a.UnixSocket, &p.clients, nil},
		{"sentinel-listen", "tcp", a.SentinelListen, &p.sentinel, nil},
		{"listen for HTTP", "tcp", a.HTTP, &p.http, nil},
	}, kept, log)
	if err != nil {
		p.Close()
		return ports{}, err
	}
	return p, nil
}

// listenKeptTCP returns the listener for address from systemd's file descriptor store. If the store has none, it opens
// a new listener and adds it to the store.
func listenKeptTCP(store *systemd.Store, address string) (net.Listener, error) {
	if inherited := store.Take(address, ""); inherited != nil {
		return inherited, nil
	}
	config := net.ListenConfig{KeepAlive: -1} // package resp sets keepalives where they are needed
	l, err := config.Listen(context.Background(), "tcp", address)
	if err == nil {
		store.Keep(l, "")
	}
	return l, err
}

// listenKeptUnix is listenKeptTCP for a Unix socket. It does not reuse a listener that had another access, because the
// clients in its backlog were admitted under that access.
func listenKeptUnix(store *systemd.Store, path string, access socketAccess) (net.Listener, error) {
	l := store.Take(path, access.label())
	if l == nil {
		l, err := listenUnix(path, access)
		if err == nil {
			store.Keep(l, access.label())
		}
		return l, err
	}
	if access == openToAll { // leave the file alone, which a socket unit or ExecStartPost= may have restricted
		return l, nil
	}
	if err := access.applyTo(path); err != nil { // somebody may have changed the file's group or mode
		l.Close()
		return nil, err
	}
	return l, nil
}
