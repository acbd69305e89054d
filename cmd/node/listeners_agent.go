package main

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"syscall"

	"holdfast/cluster/socket"
	"holdfast/cmd/node/internal/systemd"
)

// agentPorts are the listeners of an agent. Only clients is never empty.
type agentPorts struct{ clients, sentinel, http listeners }

func (p *agentPorts) Close() {
	p.clients.Close()
	p.sentinel.Close()
	p.http.Close()
}

// listen opens the ports of an agent, or takes them from the store.
func (a *agentCommand) listen(store *systemd.Store) (ports agentPorts, err error) {
	wanted := []struct {
		purpose, network, address string
		list                      *listeners
	}{
		{"listen for clients", "tcp", a.Listen, &ports.clients},
		{"listen for clients", "unix", a.UnixSocket, &ports.clients},
		{"sentinel-listen", "tcp", a.SentinelListen, &ports.sentinel},
		{"listen for HTTP", "tcp", a.HTTP, &ports.http},
	}
	store.KeepOnly(a.Listen, a.UnixSocket, a.SentinelListen, a.HTTP)
	for _, w := range wanted {
		if w.address == "" {
			continue
		}
		l, err := listenKept(store, w.network, w.address)
		if err != nil {
			ports.Close()
			return agentPorts{}, fmt.Errorf("%s: %w", w.purpose, err)
		}
		*w.list = append(*w.list, socket.WrapListener(l))
	}
	return ports, nil
}

// listenKept returns a listener that is in the store.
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

// listenUnix replaces the socket of a process that was killed, and nothing else.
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
