package cluster

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
)

func seedOf(lines ...string) (*fsm.Machine, error) {
	m := fsm.New()
	m.Apply(40, fsm.Stamp(fsm.AppendRegistration(nil, 1, "old", 1, 0), fsm.Version3))
	section := fsm.Section{Incarnation: 40, Count: len(lines)}
	for i, line := range lines {
		section.Requests = fsm.AppendRequest(section.Requests, uint64(i+1), fsm.Request{Calls: []fsm.Call{call(line)}})
	}
	m.Apply(41, fsm.AppendEntry(nil, 1, 0, []fsm.Section{section}))
	var file bytes.Buffer
	m.Snapshot().WriteBackup(&file)
	return fsm.LoadBackup(&file, true)
}

func TestSeedReachesEveryNodeOnce(t *testing.T) { synctest.Test(t, testSeedReachesEveryNodeOnce) }

func testSeedReachesEveryNodeOnce(t *testing.T) {
	var loads atomic.Int32
	c := newCluster(t, 3, func(config *Config) {
		config.Seed = func(context.Context) (*fsm.Machine, error) {
			loads.Add(1)
			return seedOf("SET k old", "SET other 1", "ACL SETUSER app on")
		}
	})
	c.hold(2)
	before := loads.Load()
	c.write(0, "SET k new")
	for i := range c.nodes {
		c.stop(i)
	}
	for i := range c.nodes {
		c.start(i)
	}
	c.ready()
	for i, n := range c.nodes {
		if got := c.read(i, "GET k"); got != "$3\r\nnew\r\n" || n.Users().Get("app") == nil {
			t.Errorf("n%d has %q, and the users %v", i+1, got, n.Users().All())
		}
	}
	if loads.Load() != before {
		t.Error("a restart has loaded the seed again")
	}
}

func TestNobodyIsServedBeforeTheSeed(t *testing.T) { synctest.Test(t, testNobodyIsServedBeforeTheSeed) }

func testNobodyIsServedBeforeTheSeed(t *testing.T) {
	c := newSite(t)
	config, failure, loading := c.newcomer("n1"), make(chan error, 1), make(chan struct{})
	config.CommitTimeout = 10 * time.Minute
	config.Seed = func(context.Context) (*fsm.Machine, error) {
		close(loading)
		return nil, <-failure
	}
	n := c.open(config)
	<-loading
	if err := n.Ready(); err == nil || !strings.Contains(err.Error(), "restoring") {
		t.Errorf("Ready: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if replies, err := n.ReadLocal(ctx, []fsm.Call{call("GET k")}, 1); err != ErrNotFormed || ctx.Err() != nil {
		t.Errorf("a local read: %q, %v; it has waited for the seed: %v", replies, err, ctx.Err() != nil)
	}
	ctx, cancel = context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if replies, err := n.Write(ctx, []fsm.Request{{Calls: []fsm.Call{call("SET k v")}}}, 1); err == nil {
		t.Errorf("a write: %q", replies)
	}
	damaged := errors.New("damaged")
	failure <- damaged
	if <-n.Done(); !errors.Is(n.Err(), damaged) || n.dir.ClusterID() != "" {
		t.Errorf("the node has ended with %v, in cluster %q", n.Err(), n.dir.ClusterID())
	}
}
