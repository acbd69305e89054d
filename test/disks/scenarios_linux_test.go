package disks

import (
	"time"

	"holdfast/fsm"
)

// scenario is something that a cluster goes through. The calls that n1 makes to its disk during run fail in turn.
//
// Only n1 and one partner take part in run, so that every acknowledged write depends on the disk of n1.
type scenario struct {
	name         string
	alone        bool // the cluster has only the node n1
	partner      int
	prepare, run func(c *testCluster)
	whenFull     service

	// Every run tries this fault at this call. If the call does not occur, the scenario has missed its purpose.
	fault, at string
}

// service is what a scenario's cluster still does if all disks fill up. Each level includes those before it.
type service int

const (
	nothing           service = iota // a node cannot create its files
	runs                             // the nodes keep running and can restart, but no majority can follow a leader's log
	reads                            // they answer reads
	readsAfterRestart                // they elect a leader and answer reads again after all have restarted
)

var scenarios = []scenario{
	{
		name: "leader", partner: n2, whenFull: readsAfterRestart,
		fault: "full disks", at: "pwrite raft/wal/N.wal 6",
		prepare: func(c *testCluster) { fillThreeSegments(c, n1) },
		run:     func(c *testCluster) { rotateAndCompact(c, n1) },
	},
	{
		name: "follower", partner: n2, whenFull: readsAfterRestart,
		fault: "one EIO", at: "fsync raft/peers.tmp 1",
		prepare: func(c *testCluster) { fillThreeSegments(c, n2) },
		run: func(c *testCluster) {
			rotateAndCompact(c, n2)
			time.Sleep(5 * time.Second) // wall time: none in a bubble; n1 saves its own and its peers' positions meanwhile
		},
	},
	{
		name: "alone", alone: true, whenFull: readsAfterRestart,
		fault: "full disks", at: "rename raft/wal-spare 1",
		prepare: func(c *testCluster) {
			c.form(n1)
			c.write(n1, 8)
			c.stop(n1)
		},
		run: func(c *testCluster) {
			c.start(n1)
			c.write(n1, 3)
		},
	},
	{
		name: "elections", partner: n3, whenFull: readsAfterRestart,
		fault: "one EIO", at: "pwrite raft/stable.db 1",
		prepare: func(c *testCluster) {
			c.form(n2)
			c.write(n2, 7)
		},
		run: func(c *testCluster) {
			c.setCut(true, n2)
			c.stop(n2)
			c.setCut(false, n2)
			for _, leader := range []int{n3, n1, n3} {
				c.settle()
				c.lead(leader)
				c.write(n3, 1)
			}
		},
	},
	{
		name: "conflicting entries", partner: n2, whenFull: runs,
		fault: "one ENOSPC", at: "rename raft/wal-spare 1",
		prepare: func(c *testCluster) {
			c.form(n1)
			c.setCut(true, n1)
			c.write(n1, 1)
			c.write(n2, 2)
			c.lead(n2)
		},
		run: func(c *testCluster) {
			c.stop(n3)
			c.setCut(false, n1)
			c.settle()
			c.write(n2, 2)
		},
	},
	{
		name: "snapshot received", partner: n2, whenFull: runs,
		fault: "lasting EIO", at: "read raft/snapshots/N/state.bin 3",
		prepare: func(c *testCluster) { leaveBehind(c, n1, n2) },
		run: func(c *testCluster) {
			c.start(n1)
			c.settle()
			c.write(n2, 2)
		},
	},
	{
		name: "snapshot sent", partner: n2, whenFull: runs,
		fault: "one EIO", at: "read raft/snapshots/N/state.bin 1",
		prepare: func(c *testCluster) { leaveBehind(c, n2, n1) },
		run: func(c *testCluster) {
			c.start(n2)
			c.settle()
			c.write(n2, 2)
		},
	},
	{
		name: "restart", partner: n2, whenFull: readsAfterRestart,
		fault: "lasting EIO", at: "pread raft/wal/N.wal 8",
		prepare: func(c *testCluster) {
			c.form(n2)
			c.save(n1)
			c.stop(n3) // otherwise n1 may lack the last writes, and need space to catch up
			c.write(n2, 11)
			c.stop(n1, n2)
		},
		run: func(c *testCluster) {
			c.start(n1, n2)
			c.settle()
			c.write(n2, 2)
		},
	},
	{
		name: "new cluster version", partner: n2, whenFull: runs,
		fault: "full disks", at: "create node.json.tmp 1",
		prepare: func(c *testCluster) {
			c.maxVersion = int(fsm.LatestVersion) - 1
			c.form(n2)
			c.maxVersion = 0
			c.stop(n1, n2)
			c.start(n1, n2)
			c.settle()
			c.stop(n3)
		},
		run: func(c *testCluster) {
			c.start(n3)
			time.Sleep(time.Second) // wall time: none in a bubble; the leader raises the version meanwhile
			c.stop(n3)
			c.write(n2, 1)
		},
	},
	{
		name: "bootstrap", partner: n2, whenFull: nothing,
		fault: "full disks", at: "create raft/wal-spare.tmp 2",
		prepare: func(*testCluster) {},
		run: func(c *testCluster) {
			c.start(n1, n2, n3)
			c.settle()
			c.write(n2, 1)
		},
	},
}

// fillThreeSegments leaves the list of segments just short of needing a page of its own in Bolt.
func fillThreeSegments(c *testCluster, leader int) {
	c.form(leader)
	c.stop(n3)
	c.save(n1)
	c.write(leader, 36)
}

func rotateAndCompact(c *testCluster, leader int) {
	c.write(leader, 14)
	c.save(n1)
	c.write(leader, 2)
}

// leaveBehind stops one of n1 and n2, which then needs a snapshot and some entries from the other, the leader.
func leaveBehind(c *testCluster, behind, leader int) {
	c.form(leader)
	c.stop(behind)
	c.write(leader, 11) // raft-wal still reads removed entries from its last segment
	c.save(leader)
	c.write(leader, 2)
	c.stop(n3)
}
