package cluster

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/internal/clock"
)

func TestClocksThatWereAhead(t *testing.T) { synctest.Test(t, testClocksThatWereAhead) }

func testClocksThatWereAhead(t *testing.T) {
	var ahead atomic.Int64
	c := newCluster(t, 3, func(config *Config) {
		config.Clock = func() int64 { return time.Now().UnixMilli() + ahead.Load() }
	})
	answers := func(line, want string) {
		t.Helper()
		c.eventually(func() error {
			if got := c.read(1, line); got != want {
				return fmt.Errorf("%s: got %q, want %q", line, got, want)
			}
			return nil
		})
	}
	c.write(0, "SET session v EX 3600")
	ahead.Store((24 * time.Hour).Milliseconds())
	answers("EXISTS session", ":0\r\n")

	ahead.Store(0)
	c.eventually(func() error {
		for _, n := range c.nodes {
			if s := n.Status(); s.ClockSetBack < 23*time.Hour || s.LogAhead != 0 {
				return fmt.Errorf("%s: set back by %v, ahead by %v", s.NodeID, s.ClockSetBack, s.LogAhead)
			}
		}
		return nil
	})
	c.write(0, "SET lock v PX 100")
	c.write(2, fmt.Sprint("SET later v EXAT ", time.Now().Unix()+3600))
	answers("EXISTS lock session", ":0\r\n")
	answers("EXISTS later", ":1\r\n")
	c.same()
}

// A leader that has yet to apply a correction must not undo it with the old time of its own state.
func TestTimestampsIgnoreTheLogsClock(t *testing.T) {
	synctest.Test(t, testTimestampsIgnoreTheLogsClock)
}

func testTimestampsIgnoreTheLogsClock(t *testing.T) {
	var ahead atomic.Int64
	c := newCluster(t, 1, func(config *Config) {
		config.Clock, config.MaxClusterVersion = func() int64 { return time.Now().UnixMilli() + ahead.Load() }, 2
	})
	n := c.nodes[0]
	for _, by := range []time.Duration{time.Hour, 0} {
		ahead.Store(by.Milliseconds())
		time.Sleep(2 * clock.Interval)
		c.write(0, "SET k v")
	}
	if behind := time.Duration(n.machine.Clock()-n.clocks.Now()) * time.Millisecond; behind < 59*time.Minute {
		t.Errorf("timestamps are %v behind the log's clock, want an hour", behind)
	}
	time.Sleep(10 * clock.Interval)
	if s := n.Status(); s.LogAhead < 59*time.Minute || s.Version != 2 {
		t.Errorf("version 2 has no corrections, but the log is ahead by %v at version %d", s.LogAhead, s.Version)
	}
}
