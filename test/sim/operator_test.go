package sim

import (
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/test/kit/virtual"
)

// withWorld runs a scenario on hosts that have not been started.
func withWorld(t *testing.T, nodes int, do func(t *testing.T, w *world)) {
	simulate(t, func(t *testing.T) {
		w := newWorld(1, nodes, bugs{})
		defer func() {
			w.close()
			for _, text := range w.found() {
				t.Error(text)
			}
		}()
		do(t, w)
	})
}

func (w *world) mustBeReady(t *testing.T) {
	t.Helper()
	if !w.Ready() {
		t.FailNow()
	}
}

func (w *world) set(t *testing.T, h *host, value string) {
	t.Helper()
	if _, err := w.newClient(h).Must("SET", "k", value); err != nil {
		t.Fatal(err)
	}
}

// allRead waits until all nodes are ready, and checks what they have.
func (w *world) allRead(t *testing.T, want string) {
	t.Helper()
	w.mustBeReady(t)
	for _, h := range w.hosts {
		if got, err := w.newClient(h).Must("GET", "k"); got != want {
			t.Errorf("%s reads %v (%v), want %s", h, got, err, want)
		}
	}
}

// wantWaiting checks that a node is not ready after a while, and what it gives as the reason.
func wantWaiting(t *testing.T, h *host, texts ...string) {
	t.Helper()
	time.Sleep(5 * time.Second)
	err := h.node().Ready()
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("%s says %v, want %q", h, err, text)
		}
	}
}

// outlive has a write acknowledged by h and one other node, and then leaves h, with another disk, alone with
// the node that missed it. The two must not serve.
func (w *world) outlive(t *testing.T, h *host, d *virtual.Disk) {
	t.Helper()
	a, b := w.others(h)[0], w.others(h)[1]
	b.stop()
	w.set(t, a, "new")
	a.kill(false)
	w.displace(h)
	h.mount(d)
	runAll([]*host{b, h})
	wantWaiting(t, b, "no majority")
	w.allRead(t, "new")
	if aside, _ := h.disk.Glob("/data/*/raft/stable.db"); aside == nil {
		names, _ := h.disk.List("/data")
		t.Errorf("the old files are not set aside: %v", names)
	}
}

func TestVolumeMountedLate(t *testing.T) {
	withWorld(t, 3, func(t *testing.T, w *world) {
		w.mustBeReady(t)
		w.set(t, w.hosts[0], "old")
		c := w.hosts[2]
		volume := c.mount(nil)
		w.allRead(t, "old")
		w.outlive(t, c, volume)
	})
}

// The node that knows the copy to be old has been restarted since.
func TestOldCopy(t *testing.T) {
	withWorld(t, 3, func(t *testing.T, w *world) {
		w.mustBeReady(t)
		c := w.hosts[2]
		snapshot := c.alive().disk.Left(true)
		w.set(t, w.hosts[0], "old")
		time.Sleep(2 * time.Second)
		w.outlive(t, c, snapshot)
	})
}

// The verdict on an old copy is none on the right directory, which the cluster may need for a majority.
func TestRightDirectoryAfterOldCopy(t *testing.T) {
	withWorld(t, 3, func(t *testing.T, w *world) {
		w.mustBeReady(t)
		a, b, c := w.hosts[0], w.hosts[1], w.hosts[2]
		snapshot := c.alive().disk.Left(true)
		w.set(t, a, "old")
		time.Sleep(2 * time.Second)
		a.kill(false)
		w.displace(c)
		right := c.mount(snapshot)
		c.run()
		wantWaiting(t, c, "holdfast recover")
		c.mount(right)
		c.run()
		w.set(t, b, "new")
	})
}

// The log of a cluster that has grown from one node begins with that node as the only voter.
func TestReadmittedBootstrapperDoesNotElectItself(t *testing.T) {
	withWorld(t, 3, func(t *testing.T, w *world) {
		w.alter = func(c *cluster.Config) { c.BootstrapExpect, c.SnapshotBytes = 1, 64<<20 }
		bootstrapper := w.hosts[0]
		bootstrapper.run()
		for range 200 {
			w.set(t, bootstrapper, strings.Repeat("old", 400)) // so that the log needs several requests
		}
		w.mustBeReady(t)
		w.set(t, bootstrapper, "new")
		bootstrapper.empty()
		bootstrapper.run()
		for began := time.Now(); bootstrapper.node() == nil || len(bootstrapper.node().Status().Members) != 1; time.Sleep(50 * time.Microsecond) {
			if time.Since(began) > 5*time.Second {
				t.Fatal("the bootstrapper has never been alone in its configuration")
			}
		}
		w.setCut(true, "cut", []*host{bootstrapper})
		for range 2 {
			if time.Sleep(3 * time.Second); bootstrapper.node().Status().Role == "leader" {
				t.Fatal("it leads a cluster of its own")
			}
			bootstrapper.kill(false)
			bootstrapper.run()
		}
		w.network.Repair()
		w.allRead(t, "new")
	})
}

func TestSwappedAddresses(t *testing.T) {
	for _, held := range []bool{false, true} {
		withWorld(t, 3, func(t *testing.T, w *world) {
			w.hosts[0].setup.held = held
			w.mustBeReady(t)
			w.alter = func(c *cluster.Config) { c.Join = c.Join[:1] } // whoever has that address
			w.set(t, w.hosts[0], "v")
			trade(w.hosts[0], w.hosts[1])
			trade(w.hosts[1], w.hosts[2])
			w.allRead(t, "v") // Ready also checks the list of members
		})
	}
}

func TestNewIDs(t *testing.T) {
	for _, held := range []bool{false, true} {
		withWorld(t, 3, func(t *testing.T, w *world) {
			w.hosts[0].setup.held = held
			w.mustBeReady(t)
			w.set(t, w.hosts[0], "v")
			for range 3 {
				changeID(w, w.hosts[2:], nil)
				w.allRead(t, "v")
				if voters := w.hosts[0].node().Status().Voters; voters != 3 {
					t.Fatalf("%d voters, want 3", voters)
				}
			}
		})
	}
}

func TestStrangerAtMembersAddress(t *testing.T) {
	withWorld(t, 3, func(t *testing.T, w *world) {
		w.mustBeReady(t)
		w.set(t, w.hosts[0], "old")
		killAll(w.hosts)
		w.hosts[2].mount(nil)
		w.hosts[2].change(func(s *setup) {
			s.stranger, s.wrong = true, func(c *cluster.Config) { c.Join, c.BootstrapExpect = nil, 0 }
		})
		for _, h := range slices.Backward(w.hosts) {
			h.run()
			time.Sleep(5 * time.Second)
		}
		w.set(t, w.hosts[0], "new")
	})
}

func TestNoClusterWhileAnAddressHangs(t *testing.T) {
	withWorld(t, 3, func(t *testing.T, w *world) {
		w.network.Die("10.0.9.9", true)
		force := false
		w.alter = func(c *cluster.Config) { c.Join, c.BootstrapForce = append(c.Join, "10.0.9.9"+busPort), force }
		runAll(w.hosts)
		wantWaiting(t, w.hosts[0], "one may exist at 10.0.9.9", "--bootstrap-force")
		killAll(w.hosts)
		force = true
		w.mustBeReady(t)
	})
}

func TestDifferingBootstrapExpect(t *testing.T) {
	withWorld(t, 3, func(t *testing.T, w *world) {
		w.hosts[0].setup.wrong = func(c *cluster.Config) { c.BootstrapExpect = 5 }
		runAll(w.hosts)
		wantWaiting(t, w.hosts[1], "--bootstrap-expect is 3 here and 5 at n1")
	})
}

func TestLostDisksNameRecover(t *testing.T) {
	withWorld(t, 3, func(t *testing.T, w *world) {
		w.mustBeReady(t)
		w.hosts[1].empty()
		w.hosts[2].empty()
		runAll(w.hosts)
		wantWaiting(t, w.hosts[0], "n2: it is running, but has no data", "holdfast recover")
		wantWaiting(t, w.hosts[1], "n1 has data", "holdfast recover")
	})
}
