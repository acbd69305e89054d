package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strings"
	"syscall"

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

// listenForClients opens the port and the Unix socket of an agent.
func (a *agentCommand) listenForClients() (listeners, error) {
	tcp, err := socket.Listen(a.Listen)
	if err != nil {
		return nil, err
	}
	if a.UnixSocket == "" {
		return listeners{tcp}, nil
	}
	unix, err := listenUnix(a.UnixSocket)
	if err != nil {
		tcp.Close()
		return nil, err
	}
	return listeners{tcp, unix}, nil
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
