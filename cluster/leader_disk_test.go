package cluster

import (
	"fmt"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// A leader with a full disk hands over to a node whose clock is right. One whose clock is off would
// hand over again.
func TestFullDiskHandsOverOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if leaderAfterFullDisk(t) != "n3" {
			t.Error("a node leads whose clock is off")
		}
	})
}

func leaderAfterFullDisk(t *testing.T) (leader string) {
	disk := &fullDisk{}
	c, _ := newNetworkedCluster(t, DefaultConfig().ElectionTimeout, func(config *Config) {
		switch config.ID {
		case "n1":
			config.FS = disk.over(config.FS)
		case "n2":
			config.Clock = func() int64 { return time.Now().Add(time.Hour).UnixMilli() }
		}
	})
	c.lead(0)
	c.write(0, "SET k v")
	c.eventually(func() error {
		if n := c.nodes[0]; n.clocks.IsRight("n2") || !n.clocks.IsRight("n3") {
			return fmt.Errorf("n1 does not know yet whose clock is off")
		}
		return nil
	})
	term := c.nodes[0].group.Raft().CurrentTerm()
	disk.full.Store(true)
	c.nodes[0].dir.Health.Refuse(syscall.ENOSPC)
	c.eventually(func() error {
		if leader, _ = c.nodes[1].leader.Current(); leader == "n1" || leader == "" {
			return fmt.Errorf("leader %q", leader)
		}
		return nil
	})
	if now := c.nodes[1].group.Raft().CurrentTerm(); leader == "n3" && now != term+1 {
		t.Errorf("%s leads in term %d, want term %d", leader, now, term+1)
	}
	return leader
}
