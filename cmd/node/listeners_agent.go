package main

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"syscall"

	"holdfast/cmd/node/internal/localhost"
	"holdfast/cmd/node/internal/systemd"
)

// listen opens an agent's ports, reusing the listeners that the previous agent left in systemd's file descriptor store.
func (a *agentCommand) listen(store *systemd.Store, log *slog.Logger) (ports, error) {
	store.KeepOnly(a.Listen, a.UnixSocket, a.SentinelListen, a.HTTP,
		localhost.IPv6(a.Listen), localhost.IPv6(a.SentinelListen), localhost.IPv6(a.HTTP))
	kept := func(network, address string) (net.Listener, error) { return listenKept(store, network, address) }
	var p ports
	err := listenAll([]endpoint{
		{"listen for clients", "tcp", a.Listen, &p.clients, nil},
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

// listenKept returns the listener for address from systemd's file descriptor store. If the store has none, it opens a
// new listener and adds it to the store.
func listenKept(store *systemd.Store, network, address string) (l net.Listener, err error) {
	if inherited := store.Take(address); inherited != nil {
		return inherited, nil
	}
	if network == "unix" {
		l, err = listenUnix(address)
	} else {
		l, err = net.Listen(network, address)
	}
	if err == nil {
		store.Keep(l)
	}
	return l, err
}

// listenUnix listens at a Unix socket that all users may connect to. It replaces a stale socket file left by a killed
// process, but neither a live socket nor any other kind of file.
func listenUnix(path string) (net.Listener, error) {
	if err := checkSocketPath(path); err != nil {
		return nil, err
	}
	if _, err := os.Lstat(path); err == nil {
		c, err := net.Dial("unix", path)
		if err == nil {
			c.Close()
		}
		if !errors.Is(err, syscall.ECONNREFUSED) {
			return nil, fmt.Errorf("%s is in use", path)
		}
		os.Remove(path)
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, 0o777); err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}

func checkSocketPath(path string) error {
	if limit := len(syscall.RawSockaddrUnix{}.Path); len(path) >= limit {
		return fmt.Errorf("the path of a socket must be shorter than %d bytes", limit)
	}
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() != fs.ModeSocket {
		return fmt.Errorf("%s exists and is not a socket", path)
	}
	return nil
}
