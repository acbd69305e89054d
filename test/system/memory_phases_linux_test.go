//go:build long

package system

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"holdfast/test/internal/host"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

const (
	keysBytes = 96 << 20
	nodeBytes = 2*keysBytes + 64<<20 // what docs/operate/sizing.md asks for

	pipelineItems = 2000
)

// A node with the memory that the sizing page asks for stays within it in every phase, whether a cgroup limits it or only
// --maxmemory does.
func TestPeakMemory(t *testing.T) {
	for _, w := range workloads {
		t.Run(w.name+" in cgroups", func(t *testing.T) { newPhases(t, w, true).run() })
	}
	for _, w := range workloads[:2] {
		t.Run(w.name+" with maxmemory", func(t *testing.T) { newPhases(t, w, false).run() })
	}
}

// Running nodes use the memory that their containers gain, and keep to a limit that falls.
func TestResizedContainer(t *testing.T) {
	need.Root(t)
	p := newPhases(t, workloads[0], true)
	resize := func(bytes int64) {
		for _, group := range p.groups {
			p.must(group.SetLimit(bytes))
		}
		maxmemory(t, p.cluster, func(limit int) bool { return int64(limit) == (bytes-64<<20)/2 })
	}
	bulkLimit := func() any {
		return suite.MustDo(t, p.cluster.Nodes[0], "CONFIG", "GET", "proto-max-bulk-len").([]any)[1]
	}
	small := bulkLimit()
	resize(4 * nodeBytes)
	wait.Until(t, "longer arguments", func() bool { return bulkLimit() != small })
	p.fill(p.sizes[0], keysBytes*9/10)
	for _, n := range p.cluster.Nodes { // the kernel refuses a limit below what is in use
		wait.Until(t, "the node to return its garbage", func() bool {
			rss, err := n.RSS()
			p.must(err)
			return rss < nodeBytes*3/4
		})
		_, err := n.TakePeakRSS()
		p.must(err)
	}
	resize(nodeBytes)
	wait.Until(t, "shorter arguments", func() bool { return bulkLimit() == small })
	p.save()
	p.checkPeaks("saving after the limit has fallen")
}

// phases takes a cluster through the phases of a node's life under one workload.
type phases struct {
	*testing.T
	workload
	cluster *harness.Cluster
	groups  []*host.MemoryGroup // one for each node; none if only --maxmemory limits them
	dice    *rand.Rand
	items   []storedItem
	next    int // the number of the next new item
}

type storedItem struct{ number, size int }

func newPhases(t *testing.T, w workload, inCgroups bool) *phases {
	p := &phases{T: t, workload: w, dice: rand.New(rand.NewPCG(need.Seed(t), 0))}
	config := harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Flags: []string{"--election-timeout", "5s", "--commit-timeout", "90s"}}
	if !inCgroups {
		config.Flags = append(config.Flags, "--maxmemory", strconv.Itoa(keysBytes))
	}
	var err error
	p.cluster, err = harness.New(config)
	p.must(err)
	for i := 0; inCgroups && i < len(p.cluster.Nodes); i++ {
		group, err := host.NewMemoryGroup(nodeBytes)
		if err != nil {
			t.Log("GOMEMLIMIT stands in for a cgroup:", err)
			p.cluster.Nodes[i].Env = []string{fmt.Sprint("GOMEMLIMIT=", nodeBytes)}
			continue
		}
		t.Cleanup(func() { p.must(group.Close()) }) // after the cluster has ended
		program, err := group.Wrap(suite.Binary, config.Dir)
		p.must(err)
		p.cluster.Nodes[i].SetBinary(program)
		p.groups = append(p.groups, group)
	}
	suite.EndsWith(t, p.cluster)
	p.must(p.cluster.Start())
	maxmemory(t, p.cluster, func(bytes int) bool { return bytes == keysBytes })
	return p
}

func (p *phases) must(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

func (p *phases) run() {
	for generation, size := range p.sizes { // a sixth of the items outlives each generation
		if generation > 0 {
			p.thin(len(p.items) * 5 / 6)
		}
		p.fill(size, keysBytes)
	}
	p.checkPeaks("serving")
	p.thin(len(p.items)/50 + pipelineItems) // makes room for changes, also of the items that the full store has refused

	p.save()
	p.checkPeaks("saving")

	follower := p.cluster.Others(p.leader())[0]
	p.snapshot(follower)
	p.restart(follower, func() {})
	p.checkPeaks("loading")

	p.snapshot(follower)
	p.rewrite(len(p.items) / 4)
	p.awaitApplied()
	p.restart(follower, func() {})
	p.checkPeaks("replaying")

	p.snapshot(p.cluster.Nodes...)
	if installed := p.restart(follower, func() { p.rewrite(len(p.items) / 4) }); installed {
		p.Error("the follower has caught up by snapshot, want by log")
	}
	p.checkPeaks("catching up by log")

	p.snapshot(p.cluster.Nodes...)
	if installed := p.restart(follower, func() { p.writeLongEntries(keysBytes / 2) }); installed {
		p.Error("the follower has caught up by snapshot, want by long entries")
	}
	p.checkPeaks("catching up by long entries")

	if installed := p.restart(follower, p.truncateLog); !installed {
		p.Error("the follower has caught up by log, want by snapshot")
	}
	p.checkPeaks("catching up by snapshot")
	suite.Agree(p.T, p.cluster)
}

// checkPeaks checks the most resident memory of each node since the last check.
func (p *phases) checkPeaks(phase string) {
	p.Helper()
	p.awaitApplied()
	var peaks []int64
	for _, n := range p.cluster.Nodes {
		peak, err := n.TakePeakRSS()
		p.must(err)
		peaks = append(peaks, peak>>20)
	}
	p.Logf("%s: the nodes have used %v of %d MiB", phase, peaks, nodeBytes>>20)
	if slices.Max(peaks) > nodeBytes>>20 {
		p.Errorf("%s: a node has exceeded its memory", phase)
	}
}

// awaitApplied waits until each node has applied all acknowledged writes.
func (p *phases) awaitApplied() {
	want := p.number(p.leader(), "raft", "raft_applied_index")
	for _, n := range p.cluster.Nodes {
		wait.Until(p.T, "the node to catch up", func() bool { return p.number(n, "raft", "raft_applied_index") >= want })
	}
}

func (p *phases) leader() *harness.Node {
	leader, err := p.cluster.Leader()
	p.must(err)
	return leader
}

// send runs the commands of the given items, in pipelines. A full store may refuse them, so a key may be missing later.
func (p *phases) send(items []storedItem, commandsOf func(storedItem) [][]string) {
	p.Helper()
	conn, err := p.leader().Dial()
	p.must(err)
	defer conn.Close()
	for pipeline := range slices.Chunk(items, pipelineItems) {
		var commands [][]string
		for _, item := range pipeline {
			commands = append(commands, commandsOf(item)...)
		}
		replies, err := conn.Pipeline(commands...)
		p.must(err)
		for _, reply := range replies {
			if err, failed := reply.(harness.Error); failed && err != suite.MemoryIsFull && err != "ERR no such key" {
				p.Fatal(err)
			}
		}
	}
}

func (p *phases) number(n *harness.Node, section, field string) int {
	info, err := n.Info(section)
	p.must(err)
	number, err := strconv.Atoi(info[field])
	p.must(err)
	return number
}

// fill adds items until the keys take the given bytes.
func (p *phases) fill(size, bytes int) {
	for p.number(p.leader(), "memory", "used_memory_dataset") < bytes-4096 {
		first := len(p.items)
		for range pipelineItems {
			p.items = append(p.items, storedItem{p.next, size})
			p.next++
		}
		p.send(p.items[first:], func(item storedItem) [][]string { return p.create(item.number, item.size) })
	}
}

// choose moves a number of random items to the end of phases.items, and returns them.
func (p *phases) choose(count int) []storedItem {
	p.dice.Shuffle(len(p.items), func(i, j int) { p.items[i], p.items[j] = p.items[j], p.items[i] })
	return p.items[len(p.items)-count:]
}

// thin deletes a number of random items.
func (p *phases) thin(count int) {
	p.send(p.choose(count), func(item storedItem) [][]string { return [][]string{p.delete(item.number)} })
	p.items = p.items[:len(p.items)-count]
}

// rewrite changes a number of random items.
func (p *phases) rewrite(count int) {
	p.send(p.choose(count), func(item storedItem) [][]string {
		if p.change != nil {
			return [][]string{p.change(item.number, item.size)}
		}
		return append([][]string{p.delete(item.number)}, p.create(item.number, item.size)...)
	})
}

// save rewrites every item while all nodes take one snapshot after another.
func (p *phases) save() {
	const parts = 3
	for range parts {
		for _, n := range p.cluster.Nodes {
			n.Do("BGSAVE") // fails if the node is taking one already
		}
		p.rewrite(len(p.items) / 2)
	}
}

func (p *phases) snapshot(nodes ...*harness.Node) {
	for _, n := range nodes {
		wait.For(p.T, func() error {
			_, err := n.Do("SAVE")
			return err
		})
	}
}

// writeLongEntries adds bytes to the log in entries of a MiB, which change nothing.
func (p *phases) writeLongEntries(bytes int) {
	leader, filler := p.leader(), textOf(0, 0, 1<<20)
	for range bytes / len(filler) {
		suite.MustDo(p.T, leader, "DEL", filler)
	}
}

// truncateLog writes more than the running nodes keep of their logs, and lets them take a snapshot.
func (p *phases) truncateLog() {
	p.writeLongEntries(keysBytes * 5 / 2) // they keep twice the size of a snapshot at most
	for _, n := range p.cluster.Nodes {
		if n.Running() {
			p.snapshot(n)
		}
	}
}

// restart kills a node, and starts it again after meanwhile. It reports whether the leader's log lacked what the node had
// missed, so that it had to send its snapshot.
func (p *phases) restart(n *harness.Node, meanwhile func()) (installed bool) {
	before := len(p.leader().Log())
	p.must(n.Kill())
	meanwhile()
	p.must(p.cluster.Start())
	p.awaitApplied()
	return strings.Contains(p.leader().Log()[before:], "log not found")
}
