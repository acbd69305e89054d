//go:build long

package browser

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// Slow writes at one node, while no page is open, are on every node's page after all nodes have restarted in turn.
func TestLastDaySurvivesRollingRestart(t *testing.T) {
	need.Programs(t, "chromium")
	need.NodeModules(t, ".")
	c := startCluster(t)
	conn := suite.DialNode(t, c.Nodes[1])
	var slowMinute int64
	wait.For(t, func() (err error) {
		if err := errors.Join(c.Nodes[0].Pause(), c.Nodes[2].Pause(), conn.Send("INCR", "slow")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(300 * time.Millisecond)
		if err := errors.Join(c.Nodes[0].Resume(), c.Nodes[2].Resume()); err != nil {
			t.Fatal(err)
		}
		conn.Receive()
		time.Sleep(time.Second)
		slowMinute, err = firstSlowMinute(t, c.Nodes[0])
		return err
	})
	time.Sleep(time.Until(time.UnixMilli(slowMinute).Add(time.Minute + 15*time.Second))) // nodes share only completed minutes
	for _, n := range c.Nodes {
		if err := errors.Join(n.Stop(), c.Start()); err != nil {
			t.Fatal(err)
		}
		wait.For(t, func() error {
			_, err := firstSlowMinute(t, n)
			return err
		})
	}
	runScript(t, &stage{t: t, c: c, unload: func() {}}, "history.js")
}

// firstSlowMinute returns when the first minute with a write latency of 250 ms began in a node's history.
func firstSlowMinute(t *testing.T, n *harness.Node) (at int64, err error) {
	type minute struct {
		At       int64
		WriteP99 float64
	}
	var history struct{ Minutes []minute }
	get(t, n, "default", "history", &history)
	i := slices.IndexFunc(history.Minutes, func(m minute) bool { return m.WriteP99 >= 250 })
	if i < 0 {
		return 0, fmt.Errorf("%s has no slow minute: %+v", n, history.Minutes)
	}
	return history.Minutes[i].At, nil
}
