package main

import (
	"strings"
	"time"

	"holdfast/internal/drill"
	"holdfast/test/kit/harness"
)

// A fault of the kind bridge cuts a single link, whose ends still reach each other through a third node.

const (
	// A burst at each address exceeds what nodes retain of messages, and the soft output limit of a subscriber.
	burstCount = 40
	burstBytes = 250 << 10
)

func (k kind) isBridge() bool { return strings.HasPrefix(k.name, "bridge-") }

// cutLink makes a fault of the kind bridge, and repairs it.
func (d *trial) cutLink(k kind) error {
	follower, err := d.victim(false)
	if err != nil {
		return err
	}
	leader, err := d.Leader()
	if err != nil {
		return err
	}
	var other *harness.Node
	switch others := d.Others(leader); {
	case k.name == drill.LeaderLink:
		other = leader
	case k.agents:
		other = d.agents[0] // all agents share a place
	case others[0] == follower:
		other = others[1]
	default:
		other = others[0]
	}
	cut := func(cut bool) error { return d.lan.At(follower.Addr).CutFrom(d.lan.At(other.Addr), cut) }
	during := func() { time.Sleep(drill.LinkCut) }
	if k.name == "bridge-burst" {
		during = func() { d.run.Load.Burst(burstCount, burstBytes) }
	}
	step := drill.LinkStep(k.name, follower.Name+", "+other.Name, cut, during)
	if other == leader {
		step = drill.LeaderLinkStep(follower.Name, follower.Addr, cut, func() error { return follower.WaitReady(readyTimeout) })
	}
	return d.run.Inject(step)
}
