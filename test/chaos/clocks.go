//go:build linux

package chaos

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"holdfast/cluster"
	"holdfast/test/kit/harness"
)

// maxOff is how far a clock may be off that still counts as right. Deadlines may be off by as much,
// because the clock of the leader decides about them.
const maxOff = 250 * time.Millisecond

func jumpClocks(a *arena, victims []*harness.Node, dice *rand.Rand) error {
	off := upTo(dice, 2*maxOff) - maxOff
	return all(victims, func(n *harness.Node) error { return a.setClock(n, off) })
}

// driftClocks moves the clocks between the two limits and back, in two seconds.
func driftClocks(a *arena, victims []*harness.Node, _ *rand.Rand) error {
	time.Sleep(20 * time.Millisecond)
	off := time.Duration(time.Now().UnixNano())%(2*time.Second) - time.Second // -1 s to 1 s
	return all(victims, func(n *harness.Node) error { return a.setClock(n, maxOff-off.Abs()/2) })
}

// setClockWrong sets a clock an hour ahead or behind. It is always the clock of the same node,
// because most clocks have to be right. From then on deadlines may be off by --max-clock-skew, and
// by what the nodes cannot know of each other's clocks.
func setClockWrong(a *arena, _ []*harness.Node, dice *rand.Rand) error {
	c := cluster.DefaultConfig()
	a.book.Skew = maxOff + c.MaxClockSkew + c.ElectionTimeout/2
	off := time.Hour
	if dice.IntN(2) == 0 {
		off = -off
	}
	a.Note("the clock of %v is off by %v", a.Nodes[0], off)
	return a.setClock(a.Nodes[0], off)
}

// clockFile says how far a node's clock is off. The node reads it each time that it asks for the time.
func (a *arena) clockFile(name string) string { return filepath.Join(a.dir, name+".clock") }

func (a *arena) setClock(n *harness.Node, off time.Duration) error {
	// The new file replaces the old one at once: the node never reads half of it.
	next := a.clockFile(n.Name) + ".next"
	if err := os.WriteFile(next, fmt.Appendf(nil, "%d", off.Milliseconds()), 0o600); err != nil {
		return err
	}
	return os.Rename(next, a.clockFile(n.Name))
}
