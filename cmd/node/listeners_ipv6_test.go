package main

import (
	"errors"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
)

// fakeHost binds addresses without a network. It has an error for each that is not available.
type fakeHost map[string]error

type fakeListener struct {
	net.Listener
	address net.Addr
}

func (l fakeListener) Addr() net.Addr { return l.address }

func (h fakeHost) listen(network, address string) (net.Listener, error) {
	if err := h[address]; err != nil {
		return nil, err
	}
	h[address] = syscall.EADDRINUSE
	if network == "unix" {
		return fakeListener{address: &net.UnixAddr{Net: network, Name: address}}, nil
	}
	bound, err := net.ResolveTCPAddr(network, address)
	if err == nil && bound.Port == 0 {
		bound.Port = 99
	}
	return fakeListener{address: bound}, err
}

func TestListenAtIPv6Loopback(t *testing.T) {
	for _, test := range []struct {
		name, network, address string
		host                   fakeHost
		want                   string
		warns                  bool
	}{
		{"127.0.0.1", "tcp", "127.0.0.1:1", fakeHost{}, "127.0.0.1:1,[::1]:1", false},
		{"port 0", "tcp", "127.0.0.1:0", fakeHost{}, "127.0.0.1:99,[::1]:99", false},
		{"another loopback address", "tcp", "127.0.0.2:1", fakeHost{}, "127.0.0.2:1", false},
		{"all addresses", "tcp", ":1", fakeHost{}, ":1", false},
		{"only ::1", "tcp", "[::1]:1", fakeHost{}, "[::1]:1", false},
		{"a file", "unix", "127.0.0.1:1", fakeHost{}, "127.0.0.1:1", false},
		{"IPv6 disabled", "tcp", "127.0.0.1:1", fakeHost{"[::1]:1": syscall.EADDRNOTAVAIL}, "127.0.0.1:1", false},
		{"a kernel without IPv6", "tcp", "127.0.0.1:1", fakeHost{"[::1]:1": syscall.EAFNOSUPPORT}, "127.0.0.1:1", false},
		{"another process at ::1", "tcp", "127.0.0.1:1", fakeHost{"[::1]:1": syscall.EADDRINUSE}, "127.0.0.1:1", true},
	} {
		var got listeners
		var log strings.Builder
		err := listenAll([]endpoint{{"", test.network, test.address, &got, nil}}, test.host.listen, slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil || got.String() != test.want || strings.Contains(log.String(), "WARN") != test.warns {
			t.Errorf("%s: got %v, %v and the log %q, want %s", test.name, got, err, &log, test.want)
		}
	}
}

func TestSettingThatNamesIPv6LoopbackGetsIt(t *testing.T) {
	var p ports
	endpoints := []endpoint{{"", "tcp", "127.0.0.1:1", &p.clients, nil}, {"", "tcp", "[::1]:1", &p.sentinel, nil}}
	err := listenAll(endpoints, fakeHost{}.listen, slog.New(slog.DiscardHandler))
	if err != nil || p.clients.String() != "127.0.0.1:1" || p.sentinel.String() != "[::1]:1" {
		t.Errorf("got %v and %v, %v", p.clients, p.sentinel, err)
	}
}

func TestIPv6LoopbackDoesNotReplaceIPv4(t *testing.T) {
	var got listeners
	host := fakeHost{"127.0.0.1:1": syscall.EADDRINUSE}
	err := listenAll([]endpoint{{"", "tcp", "127.0.0.1:1", &got, nil}}, host.listen, slog.New(slog.DiscardHandler))
	if !errors.Is(err, syscall.EADDRINUSE) || len(got) > 0 {
		t.Errorf("got %v, %v", got, err)
	}
}
