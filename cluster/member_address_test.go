package cluster

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
)

// Every node tells its clients the address that a member announces, not the one on which it listens.
func TestAnnouncedAddress(t *testing.T) { synctest.Test(t, testAnnouncedAddress) }

func testAnnouncedAddress(t *testing.T) {
	announced := func(id string) string { return id + ".example.com:7000" }
	c := newCluster(t, 3, func(config *Config) { config.Client, config.Announce = ":6379", announced(config.ID) })
	for _, n := range c.nodes {
		c.eventually(func() error {
			for _, m := range n.Status().Members {
				if m.Client != announced(m.ID) {
					return fmt.Errorf("%s shows %s at %q", n.identity.NodeID, m.ID, m.Client)
				}
			}
			return nil
		})
	}
}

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
		n := &Node{log: slog.New(slog.NewTextHandler(&log, nil))}
		n.formation = &formation{n: n}
		n.config.Client, n.config.Announce, n.config.Advertise = test.client, test.announce, "10.0.0.1:16379"
		for range 2 {
			n.checkClientAddress(tcpAddr(t, test.local), tcpAddr(t, test.remote))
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

// A new node finds a member that has moved, even if that one has introduced itself too early. The first lists of
// members in the log have its old address.
func TestAddressInOldList(t *testing.T) { synctest.Test(t, testAddressInOldList) }

func testAddressInOldList(t *testing.T) {
	c := newCluster(t, 3, nil)
	peers := c.nodes[0].peers
	peers.keep(map[string]bool{"n3": true})
	peers.add("n2", "127.0.0.1:1")
	c.eventually(func() error {
		if peers.link("n2") == nil {
			return fmt.Errorf("no link to n2 at %s", peers.address("n2"))
		}
		return nil
	})
}
