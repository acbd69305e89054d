package sim

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/cmd/node/backups"
	"holdfast/fsm"
	"holdfast/test/internal/consistency"
	"holdfast/test/internal/faults"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// TestArchive breaks clusters that archive their log, and in every second one the bucket too. A restore to an index has exactly
// the state that a node had there, byte for byte. While the bucket works and the cluster can record its backups, the archive
// has no gap. Every third cluster begins at an earlier cluster version. HOLDFAST_SEED repeats a run.
func TestArchive(t *testing.T) {
	first := harness.Seed(t)
	t.Logf("HOLDFAST_SEED=%d", first)
	dice := rand.New(rand.NewPCG(first, 0))
	for i := range need.Count(1, 12) {
		seed := dice.Uint64()
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) { runArchive(t, seed, i%2 == 1, i%3 == 0) })
		})
	}
}

// archiveWorld is a world whose nodes make backups.
type archiveWorld struct {
	*world
	bucket    *bucket
	schedules sync.Map // by process, because a dead process may start its schedule after its successor
	states    map[uint64]string
}

func runArchive(t *testing.T, seed uint64, badBucket, upgrades bool) {
	plan, err := faults.Plan(faults.Options{Seed: seed, Duration: time.Duration(need.Count(8, 120)) * time.Second, Faults: slices.Sorted(maps.Keys(actions)),
		Hold: 700 * time.Millisecond, Longest: 6 * time.Second, Gap: 500 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	w := &archiveWorld{world: newWorld(seed, 3, bugs{}), states: map[uint64]string{}}
	w.bucket = &bucket{files: map[string][]byte{}, dice: w.dice(50)}
	config := backups.Config{To: "bucket", Every: 30 * time.Second, Keep: 100, LogEvery: 5 * time.Second}
	w.alter = func(c *cluster.Config) { c.SnapshotBytes = 8 << 20 }
	if badBucket { // the log is too short for some outages
		config.Keep, w.alter = 3, func(c *cluster.Config) { c.SnapshotBytes = 1 << 20 }
	}
	w.beside = func(p *process, node *cluster.Node) func() { return w.schedule(config, p, node) }
	for _, h := range w.hosts {
		h.setup.held = upgrades
		h.run()
	}
	if w.Ready() {
		if err := w.startAgents(1); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // for the first backup
		stop := make(chan struct{})
		running := w.startClients(consistency.Workloads(), stop)
		running.Go(func() { w.sample(stop) })
		if badBucket {
			running.Go(func() { w.bucket.disturb(w.world, w.dice(51), stop) })
		}
		faults.Run(w.world, plan)
		for _, h := range w.hosts {
			if h.setupNow().held {
				h.change(func(s *setup) { s.held = false })
				w.Ready()
			}
		}
		w.Ready()
		time.Sleep(2 * time.Second)
		close(stop)
		running.Wait()
	}
	if !w.Failed() {
		t.Log(w.evaluate(badBucket || w.log.unrecorded.Load()))
	}
	w.close()
	w.bucket.late.Wait()
	for _, text := range w.found() {
		t.Error(text)
	}
	if w.Failed() {
		kept, err := w.keep("")
		t.Logf("the history and the log are kept in %s (%v)", kept, err)
	}
}

func (w *archiveWorld) schedule(config backups.Config, p *process, node *cluster.Node) (stop func()) {
	if p.setup.stranger {
		return func() {}
	}
	config.Store = bucketClient{w.bucket, p}
	s, err := backups.NewSchedule(config, w.log.logger().With("node", p.setup.id))
	if err != nil {
		panic(err)
	}
	stopSchedule := s.Start(node)
	w.schedules.Store(p, s)
	return func() {
		stopSchedule()
		w.schedules.Delete(p)
	}
}

// stateOf covers the request ids, blocked clients and all else that a snapshot has.
func stateOf(s *fsm.Snapshot) string {
	hash := sha256.New()
	s.WriteTo(hash)
	return string(hash.Sum(nil))
}

// sample notes the states of random nodes at random moments.
func (w *archiveWorld) sample(stop <-chan struct{}) {
	for dice := w.dice(52); ; {
		select {
		case <-time.After(upTo(dice, 4*time.Second)):
		case <-stop:
			return
		}
		if node := w.hosts[dice.IntN(len(w.hosts))].node(); node != nil {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			if s, err := node.Snapshot(ctx); err == nil {
				w.states[s.Index()] = stateOf(s)
			}
			cancel()
		}
	}
}

func (w *archiveWorld) access() backups.Access {
	return backups.Access{Store: bucketClient{w.bucket, nil}}
}

func (w *archiveWorld) restore(until string) (*backups.State, error) {
	point, _ := backups.ParsePoint(until)
	r, err := backups.NewRestore("bucket", point, w.access(), slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	return r.Read(context.Background())
}

// evaluate returns a summary.
func (w *archiveWorld) evaluate(mayHaveGaps bool) string {
	time.Sleep(10 * time.Second) // for requests that are late, and the last segment
	o, err := backups.List(context.Background(), "bucket", w.access(), true)
	if err != nil || len(o.Faults) > 0 && !mayHaveGaps {
		w.find("the list: %+v, %v", o, err)
		return ""
	}
	restored := 0
	for index, want := range w.states {
		switch state, err := w.restore(fmt.Sprint(index)); {
		case err == nil && stateOf(state.Machine.Snapshot()) != want:
			w.find("the restore to %d from %s has another state", index, state.Backup)
		case err == nil:
			restored++
		case !mayHaveGaps || !backups.IsFinal(err) || isListed(o.Windows, index) && w.isStillListed(index):
			w.find("the restore to %d: %v; the windows are %v", index, err, o.Windows)
		}
	}
	if restored == 0 && !mayHaveGaps { // after a long gap, retention may leave no sampled state
		w.find("none of %d states was restored", len(w.states))
	}
	w.checkEnd()
	return fmt.Sprintf("%d of %d states restored from %d windows, through %d failovers", restored, len(w.states), len(o.Windows), w.log.failovers())
}

func isListed(windows []backups.Window, index uint64) bool {
	return slices.ContainsFunc(windows, func(x backups.Window) bool { return x.From.Index <= index && index <= x.To.Index })
}

// isStillListed lists the backups again, since retention may have removed some while the others were restored.
func (w *archiveWorld) isStillListed(index uint64) bool {
	o, err := backups.List(context.Background(), "bucket", w.access(), true)
	return err != nil || isListed(o.Windows, index)
}

// checkIdle checks that what nodes, agents and monitoring write by themselves makes no segment.
func (w *archiveWorld) checkIdle(leader *host) {
	node, operator := leader.node(), bucketClient{w.bucket, nil}
	_, snapshot := node.Applied()
	time.Sleep(10 * time.Second) // for the segment that follows that snapshot
	before, _ := operator.List(context.Background(), "log/", "")
	for range 4 {
		node.Health(context.Background())
		time.Sleep(10 * time.Second)
	}
	after, _ := operator.List(context.Background(), "log/", "")
	added := slices.DeleteFunc(after, func(name string) bool { return slices.Contains(before, name) })
	if _, now := node.Applied(); len(added) > 0 && now == snapshot {
		w.find("an idle cluster has archived %v", added)
	}
}

// checkEnd checks that the archive has healed by itself, and has the last write.
func (w *archiveWorld) checkEnd() {
	time.Sleep(80 * time.Second)
	h := leadingAmong(w.all()) // a member that the operator has added may lead
	if h == nil {
		w.find("no node leads")
		return
	}
	w.checkIdle(h)
	if _, outcome := h.Run(w.newClient(h), false, []string{"SET", "last", "write"}); outcome != consistency.Done {
		w.find("the last write fails")
	}
	time.Sleep(10 * time.Second)
	want, _ := h.node().Digest(context.Background())
	if state, err := w.restore(""); err != nil || state.Machine.Snapshot().Digest() != want {
		w.find("the restore to the end has other keys: %v", err)
	}
	s, _ := w.schedules.Load(h.alive())
	if b := s.(*backups.Schedule).Health(); b.Error+b.Unseen+b.Retention+b.Lost.What+b.Archive.Error != "" {
		w.find("the backups' health: %+v, %+v", b, b.Archive)
	}
}
