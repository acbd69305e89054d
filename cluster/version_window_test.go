package cluster

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/storage"
	"holdfast/fsm"
	"holdfast/test/kit/need"
)

const (
	testWindow      = time.Minute
	previousVersion = fsm.LatestVersion - 1
)

// upgradeRig is a cluster whose nodes can stand in for the previous release. Such a node allows only the previous
// version, and leaves no record of an upgrade in its directory. TestRollingDowngrade in test/e2e
// checks that of the real ones.
type upgradeRig struct {
	*testCluster
	isOld, isLimited map[string]bool
	offset           atomic.Int64 // milliseconds by which the nodes' clocks are ahead
}

func newUpgradeRig(t *testing.T, nodes int, alter ...func(*Config)) *upgradeRig {
	r := &upgradeRig{isOld: map[string]bool{}, isLimited: map[string]bool{}}
	for i := range nodes {
		r.isOld[nodeName(i)] = true
	}
	r.testCluster = newCluster(t, nodes, func(config *Config) {
		config.RollbackWindow = testWindow
		config.Clock = func() int64 { return time.Now().UnixMilli() + r.offset.Load() }
		for _, f := range alter {
			f(config)
		}
		if r.isOld[config.ID] || r.isLimited[config.ID] {
			config.MaxClusterVersion = int(previousVersion)
		}
	})
	r.runs(previousVersion)
	return r
}

func nodeName(i int) string { return fmt.Sprint("n", i+1) }

// restartAs restarts a node with the previous release or this one.
func (r *upgradeRig) restartAs(i int, old bool) {
	r.t.Helper()
	if r.nodes[i] != nil {
		r.stop(i)
	}
	config := r.config(i)
	if r.isOld[config.ID] || old {
		if err := storage.ClearUpgrade(config.storage()); err != nil {
			r.t.Fatal(err)
		}
	}
	r.isOld[config.ID] = old
	r.start(i)
	r.eventually(r.nodes[i].Ready)
}

func (r *upgradeRig) upgradeAll() {
	for i := range r.nodes {
		r.restartAs(i, false)
	}
}

// risesAt checks that the version stays until shortly before a time, and has risen shortly after it.
func (r *upgradeRig) risesAt(end time.Time) {
	r.t.Helper()
	const margin = 5 * time.Second // the time that a restart takes
	time.Sleep(time.Until(end) - margin)
	r.runs(previousVersion)
	time.Sleep(2 * margin)
	for i, n := range r.nodes {
		if n != nil && n.machine.Version() != fsm.LatestVersion {
			r.t.Fatalf("node %d runs version %d after the window", i+1, n.machine.Version())
		}
	}
}

func wantRefused(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %q", err, text)
	}
}

// Whatever the operator does, the version rises neither before nor much after the time that the status has announced,
// which is a window after the last node's upgrade, or the end of a hold.
func TestRollbackWindow(t *testing.T) {
	for round := range need.Count(6, 200) {
		seed := need.Seed(t) + uint64(round)
		synctest.Test(t, func(t *testing.T) {
			dice := rand.New(rand.NewPCG(seed, 0))
			r := newUpgradeRig(t, []int{3, 1}[round%2])
			r.upgradeAll()
			end, held := time.Now().Add(testWindow), time.Time{}
			for range 6 {
				time.Sleep(time.Duration(dice.Int64N(int64(min(time.Until(end), testWindow) / 2))))
				switch i := dice.IntN(len(r.nodes)); dice.IntN(4) {
				case 0:
					if time.Until(end) > testWindow/4 {
						r.restartAs(i, false)
					}
				case 1:
					r.restartAs(i, true)
					time.Sleep(time.Duration(dice.IntN(2)) * 2 * testWindow)
					r.restartAs(i, false)
					if end = time.Now().Add(testWindow); held.After(end) {
						end = held
					}
				case 2:
					duration := time.Until(end) + testWindow/2
					if err := r.nodes[i].HoldVersion(t.Context(), duration); err != nil {
						t.Fatalf("seed %d: %v", seed, err)
					}
					end = time.Now().Add(duration)
					held = end
				case 3:
					if err := r.nodes[i].HoldVersion(t.Context(), time.Millisecond); err != nil { // this shortens nothing
						t.Fatalf("seed %d: %v", seed, err)
					}
				}
				if time.Until(end) < testWindow/4 {
					break
				}
			}
			for _, n := range r.nodes {
				r.eventually(func() error {
					if got := n.Status().WindowEnd; got.Sub(end).Abs() > 5*time.Second {
						return fmt.Errorf("seed %d: the window ends at %v, want %v", seed, got, end)
					}
					return nil
				})
			}
			r.risesAt(end)
		})
	}
}

func TestFinishUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newUpgradeRig(t, 3)
		r.restartAs(0, false)
		r.restartAs(1, false)
		finish := func(i int) error { return r.nodes[i].FinishUpgrade(t.Context()) }
		wantRefused(t, finish(0), "n3 has max-cluster-version")
		wantRefused(t, finish(2), "n3 has max-cluster-version")
		r.stop(2)
		r.eventually(r.nodes[0].Ready)
		time.Sleep(2 * testWindow)
		wantRefused(t, finish(0), "n3 is not connected")
		r.restartAs(2, false)
		time.Sleep(testWindow / 2)
		r.runs(previousVersion) // a refused request is not remembered

		follower := (r.leader() + 1) % 3
		if err := r.nodes[follower].HoldVersion(t.Context(), time.Hour); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if err := finish(follower); err != nil {
				t.Fatal(err)
			}
			for _, n := range r.nodes {
				if s := n.Status(); s.Version != fsm.LatestVersion || !s.WindowEnd.IsZero() {
					t.Errorf("%s runs version %d until %v", s.NodeID, s.Version, s.WindowEnd)
				}
			}
		}
		wantRefused(t, r.nodes[follower].HoldVersion(t.Context(), time.Hour), "already in force")
		time.Sleep(time.Second)
		config := r.config(follower)
		if left := storage.LoadUpgrade(config.storage()); left != (storage.Upgrade{}) {
			t.Errorf("the directory keeps %+v", left)
		}
	})
}

// A hold that is acknowledged keeps the version, however close to the end of the window it comes.
func TestHoldAtTheEndOfTheWindow(t *testing.T) {
	outcomes := map[bool]int{}
	for late := time.Duration(0); late <= 400*time.Millisecond; late += 50 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			r := newUpgradeRig(t, 3)
			r.upgradeAll()
			time.Sleep(testWindow / 2)
			n := r.nodes[(r.leader()+1)%3]
			time.Sleep(time.Until(n.Status().WindowEnd) - 100*time.Millisecond + late)
			err := n.HoldVersion(t.Context(), time.Hour)
			time.Sleep(5 * time.Second)
			if isHeld := n.machine.Version() == previousVersion; isHeld != (err == nil) {
				t.Errorf("%v late: the hold gives %v, and the version is %d", late, err, n.machine.Version())
			}
			outcomes[err == nil]++
		})
	}
	if len(outcomes) != 2 {
		t.Errorf("the holds do not straddle the end: %v", outcomes)
	}
}

func (r *upgradeRig) liftLimit(i int) {
	r.isLimited[nodeName(i)] = false
	r.restartAs(i, false)
}

func TestLiftingTheLimitFinishesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newUpgradeRig(t, 3)
		r.isLimited["n1"] = true
		r.upgradeAll()
		r.liftLimit(0)
		time.Sleep(2 * time.Second)
		if v := r.nodes[0].machine.Version(); v != fsm.LatestVersion {
			t.Errorf("the version is %d", v)
		}
	})
}

func TestLiftingTheLimitBeforeTheLastUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newUpgradeRig(t, 3)
		r.isLimited["n1"] = true
		r.restartAs(0, false)
		r.liftLimit(0)
		time.Sleep(time.Second)
		r.restartAs(1, false)
		r.restartAs(2, false)
		r.risesAt(time.Now().Add(testWindow))
	})
}

func TestLiftingTheLimitDuringAHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newUpgradeRig(t, 3)
		r.isLimited["n1"] = true
		r.upgradeAll()
		end := time.Now().Add(testWindow / 2)
		for _, duration := range []time.Duration{testWindow / 2, time.Second} {
			if err := r.nodes[0].HoldVersion(t.Context(), duration); err != nil {
				t.Fatal(err)
			}
		}
		r.liftLimit(0)
		r.risesAt(end)
	})
}

// The removal of the last older member is the end of the nodes' upgrade, however long ago the others have begun.
func TestRemovalStartsTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newUpgradeRig(t, 3)
		r.restartAs(0, false)
		r.restartAs(1, false)
		r.stop(2)
		time.Sleep(2 * testWindow)
		if err := r.nodes[0].Forget(t.Context(), "n3"); err != nil {
			t.Fatal(err)
		}
		r.risesAt(time.Now().Add(testWindow))
	})
}

// Where machines are replaced instead of upgraded, no directory has seen the earlier release.
func TestNewDirectoriesStartTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newUpgradeRig(t, 3)
		for i := range r.nodes {
			r.stop(i)
			config := r.config(i)
			if err := config.FS.RemoveAll(config.Dir); err != nil {
				t.Fatal(err)
			}
			r.restartAs(i, false)
		}
		end := time.Now().Add(testWindow)
		time.Sleep(testWindow / 2)
		r.restartAs(2, false)
		r.risesAt(end)
	})
}

func (r *upgradeRig) skip(d time.Duration) {
	r.offset.Add(d.Milliseconds())
	time.Sleep(2 * time.Second)
}

func (r *upgradeRig) cause(trouble string, follower int) {
	switch trouble {
	case "a quarantine":
		time.Sleep(testWindow - 10*time.Second)
		corrupt(r.t.(*testing.T), r.nodes[follower])
		for _, differs := range []bool{true, false} {
			r.eventually(func() error {
				if r.nodes[r.leader()].quarantine.StatesDiffer() != differs {
					return fmt.Errorf("want differing states to be %v", differs)
				}
				return nil
			})
		}
	case "a member that is cut off":
		r.stop(follower)
		time.Sleep(time.Second)
		r.skip(time.Hour)
		config := r.config(follower) // its own record does not show the absence, as if it had been running
		record := storage.LoadUpgrade(config.storage())
		record.Seen = config.Clock()
		if err := record.Save(config.storage()); err != nil {
			r.t.Fatal(err)
		}
		r.restartAs(follower, false)
	case "a stopped cluster":
		for i := range r.nodes {
			r.stop(i)
		}
		r.skip(time.Hour)
		for i := range r.nodes {
			r.start(i)
		}
	}
}

// Each trouble ends after the first window, and is followed by a whole one.
func TestTroubleStartsTheWindowAgain(t *testing.T) {
	for _, name := range []string{"a quarantine", "a member that is cut off", "a stopped cluster"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newUpgradeRig(t, 3, func(c *Config) { c.DigestInterval = 2 * time.Second })
				r.write(0, "SET k right")
				r.upgradeAll()
				r.cause(name, (r.leader()+1)%3)
				end := time.Now().Add(testWindow)
				time.Sleep(testWindow / 4)
				for i := range r.nodes { // no process remembers the trouble
					r.restartAs(i, false)
				}
				r.risesAt(end)
			})
		})
	}
}

func TestRestoreKeepsTheRollback(t *testing.T) {
	for name, test := range map[string]struct {
		hold, outage time.Duration
		want         fsm.Version
	}{
		"within the window": {0, 0, previousVersion},
		"within a hold":     {time.Hour, 2 * testWindow, previousVersion},
		"after both":        {testWindow, 2 * testWindow, fsm.LatestVersion},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newUpgradeRig(t, 1)
				r.upgradeAll()
				time.Sleep(time.Second)
				if err := r.nodes[0].HoldVersion(t.Context(), test.hold); err != nil {
					t.Fatal(err)
				}
				var backup bytes.Buffer
				if _, err := r.nodes[0].machine.Snapshot().WriteBackup(&backup); err != nil {
					t.Fatal(err)
				}
				r.stop(0)
				time.Sleep(test.outage)
				restored := newCluster(t, 3, func(c *Config) {
					c.RollbackWindow = testWindow
					c.Seed = func(context.Context) (*fsm.Machine, error) { return fsm.LoadBackup(&backup, true) }
				})
				time.Sleep(5 * time.Second)
				restored.runs(test.want)
			})
		})
	}
}
