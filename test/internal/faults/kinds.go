// Package faults says what the tests break in a cluster, and plans when. A fault has one name
// in all tests.
//
//   - kinds.go: the table of faults, and which nodes and wires a fault is about
//   - plan.go: the plan: which faults come at the same time, and for how long. A seed decides.
//   - run.go: breaks and repairs a cluster as a plan says
//
// How a fault is done differs between a simulated cluster and one of real processes. So each test
// has its own table of actions, with the names from here: actions in test/sim and test/chaos,
// faultyNodes in test, kinds in test/drill. To add a fault, add a row to the table here, and then one
// to the table of each test that can do it.
package faults

import (
	"slices"
)

// kind is a row of the table of faults.
type kind struct {
	name     string
	breaks   string // the part of the cluster that it breaks: see Options.Apart
	weight   int    // how often it is planned, compared with the others
	repeated bool   // done again and again until the end of its step

	// alone is set if the fault takes from a node what it has stored, or changes the members. Then
	// everything that was acknowledged has to be on a majority of the other nodes. So no other fault
	// comes at the same time, and all nodes have to be ready before.
	alone bool
}

var kinds = []kind{
	{name: "kill", breaks: "process", weight: 3},                        // SIGKILL
	{name: "stop", breaks: "process", weight: 1},                        // SIGTERM: a leader hands over first
	{name: "pause", breaks: "process", weight: 2},                       // SIGSTOP
	{name: "power", breaks: "process", weight: 2},                       // what was not fsynced is lost as well
	{name: "crash", breaks: "process", weight: 3, repeated: true},       // also while the node starts
	{name: "voter-crash", breaks: "process", weight: 1, repeated: true}, // two candidates need the vote of a node that crashes
	{name: "restarts", breaks: "process", weight: 1, repeated: true},    // of one leader after the other, by SIGTERM

	{name: "failover", breaks: "leadership", weight: 1}, // another node is told to lead
	{name: "failovers", breaks: "leadership", weight: 1, repeated: true},

	{name: "full", breaks: "disk", weight: 1},
	{name: "slow-disk", breaks: "disk", weight: 2},
	{name: "hung-disk", breaks: "disk", weight: 1},

	{name: "cut", breaks: "wires", weight: 2}, // see CutWires
	{name: "deaf", breaks: "wires", weight: 1},
	{name: "mute", breaks: "wires", weight: 1},
	{name: "split", breaks: "wires", weight: 1},
	{name: "bridge", breaks: "wires", weight: 1},
	{name: "ring", breaks: "wires", weight: 1},
	{name: "flap", breaks: "wires", weight: 1, repeated: true}, // cut and repaired

	{name: "delay", breaks: "packets", weight: 1},
	{name: "jitter", breaks: "packets", weight: 1},
	{name: "loss", breaks: "packets", weight: 1},
	{name: "duplicate", breaks: "packets", weight: 1},
	{name: "reorder", breaks: "packets", weight: 1},
	{name: "storm", breaks: "packets", weight: 1},  // all of these
	{name: "resets", breaks: "packets", weight: 1}, // of open connections

	{name: "firewall", breaks: "packets", weight: 1}, // a node cannot connect to the others, but they can connect to it
	{name: "mtu", breaks: "packets", weight: 1},      // its large packets are dropped
	{name: "thin", breaks: "packets", weight: 1},     // its links carry little
	{name: "throttle", breaks: "packets", weight: 1}, // it runs only now and then

	{name: "snapshots", breaks: "snapshots", weight: 2, repeated: true}, // of all nodes

	{name: "jump", breaks: "clocks", weight: 1},                  // by no more than clocks that are right may differ
	{name: "drift", breaks: "clocks", weight: 1, repeated: true}, // the same, little by little
	{name: "hour", breaks: "clocks", weight: 2},                  // one clock is an hour off

	{name: "empty", breaks: "data", weight: 1, alone: true},  // a node loses its disk
	{name: "damage", breaks: "data", weight: 2, alone: true}, // a bit flips, or a file is cut short
	{name: "leave", breaks: "data", weight: 1, alone: true},  // CLUSTER FORGET; the node comes back as a new one
	{name: "join", breaks: "data", weight: 1, alone: true},   // one more node

	// What people, orchestrators and DHCP do.
	{name: "swap", breaks: "process", weight: 1},               // nodes trade their addresses
	{name: "reuse", breaks: "process", weight: 1},              // a node starts at the address of a member that is off
	{name: "flags", breaks: "process", weight: 2},              // a node starts with wrong ones
	{name: "release", breaks: "process", weight: 2},            // a node starts with the cluster version held back, or free to rise
	{name: "resize", breaks: "data", weight: 1},                // a member is added, or removed again
	{name: "new-id", breaks: "data", weight: 1},                // a node is replaced by one with another id
	{name: "late-volume", breaks: "data", weight: 2},           // a node starts with an empty directory, and then with its own
	{name: "old-copy", breaks: "data", weight: 1, alone: true}, // a node is taken back to a snapshot of its disk
}

// Known reports whether the table has a fault of this name.
func Known(name string) bool {
	return slices.ContainsFunc(kinds, func(k kind) bool { return k.name == name })
}

// Fault is a fault that is planned.
type Fault struct {
	kind
	Whom string // its victims: leader, follower, two, all
	Seed uint64 // decides the rest: which follower, how long a delay
}

func (f Fault) String() string { return f.name + " " + f.Whom }

// victims returns the nodes that a fault is about. If the cluster has no leader now, any node takes
// its place. If all are victims, the leader is the first.
func victims[N comparable](f Fault, nodes []N, leader N) []N {
	chance := int(f.Seed % 1000)
	first := slices.Index(nodes, leader)
	if first < 0 {
		first = chance % len(nodes)
	}
	nodes = slices.Concat(nodes[first:], nodes[:first])
	switch f.Whom {
	case "follower":
		at := 1 + chance%(len(nodes)-1)
		return nodes[at : at+1]
	case "two":
		at := chance % len(nodes)
		return slices.Concat(nodes[at:], nodes[:at])[:2]
	case "all":
		return nodes
	}
	return nodes[:1]
}

// CutWires returns the wires that a fault cuts, each as its sender and its receiver:
//
//   - cut, flap: all wires to and from the victims
//   - deaf, mute: only those to the victims, only those from them
//   - split: a minority with the first victim, and a majority, do not reach each other
//   - bridge: two halves of the cluster reach the first victim, but not each other
//   - ring: each node reaches only the next one; of five nodes, the next two
//
// The last three are not about the wires of agents.
func CutWires[N comparable](name string, nodes, agents, victims []N) (wires [][2]N) {
	size, first := len(nodes), slices.Index(nodes, victims[0])
	all := slices.Concat(nodes, agents)
	for i, from := range all {
		for j, to := range all {
			x, y := (i-first+size)%size, (j-first+size)%size // counted from the first victim
			between, cut := i < size && j < size, false      // between two nodes
			switch name {
			case "cut", "flap":
				cut = slices.Contains(victims, from) || slices.Contains(victims, to)
			case "deaf":
				cut = slices.Contains(victims, to)
			case "mute":
				cut = slices.Contains(victims, from)
			case "split":
				cut = between && (x < size/2) != (y < size/2)
			case "bridge":
				cut = between && x > 0 && y > 0 && (x <= size/2) != (y <= size/2)
			case "ring":
				cut = between && (j-i+size)%size > max(1, size/2)
			}
			if cut && i != j {
				wires = append(wires, [2]N{from, to})
			}
		}
	}
	return wires
}
