package bus

import (
	"bytes"
	"log/slog"
	"net"
	"strings"
	"testing"

	"holdfast/cluster/internal/base"
)

// A node warns if it would send clients of other hosts to a loopback address.
func TestClientAddressOnlyLocal(t *testing.T) {
	for _, test := range []struct {
		client, announce, local, remote string
		want                            bool
	}{
		{"127.0.0.1:6379", "", "10.0.0.1:50000", "10.0.0.2:16379", true},
		{"localhost:6379", "", "10.0.0.1:50000", "10.0.0.2:16379", true},
		{"127.0.0.1:6379", "", "127.0.0.1:50000", "127.0.0.2:16379", false}, // all nodes are on this host
		{"127.0.0.1:6379", "", "10.0.0.1:50000", "10.0.0.1:16379", false},
		{"10.0.0.1:6379", "", "10.0.0.1:50000", "10.0.0.2:16379", false},
		{":6379", "", "10.0.0.1:50000", "10.0.0.2:16379", false},
		{"127.0.0.1:6379", "127.0.0.1:7001", "10.0.0.1:50000", "10.0.0.2:16379", false}, // the operator wants it
	} {
		var log bytes.Buffer
		env := &base.Env{Log: slog.New(slog.NewTextHandler(&log, nil))}
		a := NewAddress(AddressDeps{Env: env, Listen: test.client, Announce: test.announce, Advertise: "10.0.0.1:16379"})
		for range 2 {
			a.checkClientAddress(tcpAddr(t, test.local), tcpAddr(t, test.remote))
		}
		warnings := strings.Count(log.String(), "--announce")
		if want := map[bool]int{true: 1}[test.want]; warnings != want {
			t.Errorf("%+v: %d warnings, want %d: %s", test, warnings, want, &log)
		}
	}
}

func tcpAddr(t *testing.T, address string) net.Addr {
	t.Helper()
	a, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func TestSharedName(t *testing.T) {
	const name = "service:16379"
	newNode := func(deps AddressDeps) *Address {
		deps.Env = &base.Env{Log: slog.New(slog.DiscardHandler)}
		return NewAddress(deps)
	}
	advertises := func(f *Address, want, when string) {
		t.Helper()
		if got, _ := f.addresses(); got != want {
			t.Errorf("%s: advertises %q, want %q", when, got, want)
		}
	}
	f := newNode(AddressDeps{Join: []string{name}, BootstrapExpect: 3})
	f.NoteName(name, true, true)
	advertises(f, "", "one name for three nodes")

	for when, then := range map[string][2]bool{"the name has a second address": {true, false}, "the name leads to another node": {false, true}} {
		f = newNode(AddressDeps{Join: []string{name}, BootstrapExpect: 1})
		f.NoteName(name, true, true)
		advertises(f, name, "before "+when)
		f.NoteName(name, then[0], then[1])
		f.NoteName(name, true, true)
		advertises(f, "", when)
	}

	f = newNode(AddressDeps{Advertise: name})
	f.noteAddressOf(Hello{NodeID: "other", Bus: name})
	advertises(f, "", "another node has the same --advertise")
}
