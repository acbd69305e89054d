package cluster

import (
	"fmt"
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
					return fmt.Errorf("%s shows %s at %q", n.env.NodeID, m.ID, m.Client)
				}
			}
			return nil
		})
	}
}

// A new node finds a member that has moved, even if that one has introduced itself too early. The first lists of
// members in the log have its old address.
func TestAddressInOldList(t *testing.T) { synctest.Test(t, testAddressInOldList) }

func testAddressInOldList(t *testing.T) {
	c := newCluster(t, 3, nil)
	peers := c.nodes[0].peers
	peers.Keep(map[string]bool{"n3": true})
	peers.Reach("n2", "127.0.0.1:1")
	c.eventually(func() error {
		if peers.Link("n2") == nil {
			return fmt.Errorf("no link to n2 at %s", peers.Address("n2"))
		}
		return nil
	})
}
