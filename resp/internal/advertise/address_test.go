package advertise

import (
	"net/netip"
	"testing"

	"holdfast/cluster/status"
)

func TestAddresses(t *testing.T) {
	ip := netip.MustParseAddr
	local := Client{From: ip("127.0.0.1"), To: ip("127.0.0.1")}
	beside := Client{From: ip("192.0.2.1"), To: ip("192.0.2.1")}
	remote := Client{From: ip("192.0.2.9"), To: ip("192.0.2.1")}
	secure := Client{From: remote.From, To: remote.To, TLS: true}
	overIPv6 := Client{From: ip("2001:db8::9"), To: ip("2001:db8::1")}
	for _, test := range []struct {
		name                                 string
		client                               Client
		plain, tls, sentinel, announce, host string
		wantData, wantSentinel               string
	}{
		{"bound addresses stand as they are", remote, "a:1", "", "b:3", "", "bus", "a:1", "b:3"},
		{"wildcards take the server's host", remote, "0.0.0.0:1", "", "[::]:3", "", "bus", "bus:1", "bus:3"},
		{"no Sentinel port", remote, ":1", "", "", "", "bus", "bus:1", ""},
		{"TLS stays TLS", secure, ":1", ":2", ":3", "", "bus", "bus:2", "bus:3"},
		{"a server without TLS", secure, ":1", "", "", "db:9", "bus", "", ""},
		{"a server without plaintext", remote, "", ":2", "", "db:2", "bus", "", ""},
		{"a server that knows only loopback, from afar", remote, ":1", "", ":3", "", "127.0.0.1", "192.0.2.1:1", "192.0.2.1:3"},
		{"and over IPv6", overIPv6, ":1", "", "", "", "localhost", "[2001:db8::1]:1", ""},
		{"and over loopback", local, ":1", "", "", "", "localhost", "localhost:1", ""},
		{"and over a Unix socket", Client{}, "0.0.0.0:1", "", "", "", "127.0.0.1", "127.0.0.1:1", ""},
		{"loopback is of no use from afar", remote, "127.0.0.1:1", "", "localhost:3", "", "bus", "", ""},
		{"but it is on the same host", beside, "127.0.0.1:1", "", "", "", "bus", "127.0.0.1:1", ""},
		{"and if a container announces it", remote, ":1", "", ":3", "127.0.0.1:1", "bus", "127.0.0.1:1", "127.0.0.1:3"},
		{"the announced host has the other ports too", secure, "a:1", "a:2", "a:3", "db:1", "bus", "db:2", "db:3"},
		{"unless they are bound elsewhere", local, "127.0.0.1:1", ":2", "b:3", "db:2", "bus", "127.0.0.1:1", "b:3"},
		{"a translated port is all that is known", secure, ":1", ":2", ":3", "db:9", "bus", "db:9", ""},
	} {
		server := status.Ports{
			Data:     status.Listeners{Plain: test.plain, TLS: test.tls},
			Sentinel: status.Listeners{Plain: test.sentinel, TLS: test.sentinel},
			Announce: test.announce,
			Host:     test.host,
		}
		if got := test.client.Data(server); got != test.wantData {
			t.Errorf("%s: the keys are at %q, want %q", test.name, got, test.wantData)
		}
		if got := test.client.Sentinel(server); got != test.wantSentinel {
			t.Errorf("%s: the Sentinel is at %q, want %q", test.name, got, test.wantSentinel)
		}
	}
}
