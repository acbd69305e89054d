package sim

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"holdfast/cluster"
	"holdfast/cluster/health"
	"holdfast/cluster/storage"
	"holdfast/fsm"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/virtual"
)

// TestSetBack lets clusters grow, upgrade and replace nodes, and then returns any hosts to any earlier state of their disks
// and settings. The other hosts, the keepers, have a later write. They may be away meanwhile, so that the copies can elect
// a leader and acknowledge writes of their own.
//
//   - No keeper ever serves a state without the write, ends, or gives up its directory.
//   - No copy serves one once a keeper that knows its id has reached it. If it knows a keeper that runs, it never does.
//   - The directories of both sides keep what they have acknowledged.
//   - If the keepers are a majority, they go on.
//
// HOLDFAST_SETBACKS is the number of clusters, and HOLDFAST_SEED repeats one.
func TestSetBack(t *testing.T) {
	dice := rand.New(rand.NewPCG(need.Seed(t), 0))
	count := harness.Setting(t, "HOLDFAST_SETBACKS", need.Count(2, 200), parseCount)
	seeds := make([]uint64, count)
	for i := range seeds {
		seeds[i] = dice.Uint64() >> 1
	}
	if os.Getenv("HOLDFAST_SEED") != "" {
		seeds = []uint64{harness.Seed(t)}
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			withStory(t, seed, 3+2*int(seed%4/3), func(s *story) {
				s.live()
				s.setBack(s.pickCopies(), absences[s.dice.IntN(len(absences))])
			})
		})
	}
}

func parseCount(text string) (count int, err error) {
	_, err = fmt.Sscan(text, &count)
	return count, err
}

// The VM of a cluster's first node returns to when it was alone, and takes the two others for strangers.
func TestLoneCopyEvictsNobody(t *testing.T) {
	for _, away := range need.Cases(1, absences...) {
		withStory(t, 1, 3, func(s *story) {
			s.begin(true, false)
			s.grow()
			s.setBack([]moment{s.past[0]}, away)
		})
	}
}

// The same, but the other nodes cannot reach the copy, as when its bus is on loopback again. Agents stay with the others,
// whichever of these they lose.
func TestAgentsAvoidLoneCopy(t *testing.T) {
	withStory(t, 1, 3, func(s *story) {
		s.begin(true, false)
		s.grow()
		s.set(s.t, s.hosts[0], keptValue)
		s.log.mayFork.Store(true)
		s.split(s.hosts[:1])
		s.restore(s.past[0])
		s.hosts[0].run()
		time.Sleep(time.Second)
		if err := s.startAgents(4); err != nil {
			s.t.Fatal(err)
		}
		for i := range 6 {
			h := s.hosts[1+i%2]
			h.kill(false)
			time.Sleep(time.Second)
			h.run()
			for _, a := range s.agents {
				if got, err := s.book.NewClient(a.name, a).Must("GET", "k"); got != keptValue {
					s.find("%s reads %v, %v", a.name, got, err)
				}
			}
		}
	})
}

// A copy that has been told to rejoin finds a leader: a lone copy, which nobody recognises because its id is gone. If the first
// copy has not yet saved how far it had committed, only the entry that it has heard of shows what that leader lacks.
func TestOldCopyDoesNotRejoinAnother(t *testing.T) {
	for _, saved := range []bool{true, false} {
		withStory(t, 1, 3, func(s *story) {
			s.begin(true, false)
			s.grow()
			s.replace(s.hosts[0], "n1-1")
			s.replace(s.hosts[2], "n3")
			s.set(s.t, s.hosts[0], keptValue)
			time.Sleep(7 * time.Second)
			s.log.mayFork.Store(true)
			lone, told := s.past[0], s.past[2]
			if !saved {
				told.disk.Remove("/data/raft/committed")
			}
			s.restore(lone)
			s.restore(told)
			s.split([]*host{lone.host}) // a copy that hears first from the lone one takes itself for removed, and does not start
			runAll(s.hosts)
			time.Sleep(3 * time.Second)
			s.network.Repair()
			ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
			defer cancel()
			s.watch(ctx, told.host)
			wantWaiting(s.t, told.host, "runs from an old copy too")
			if members := lone.host.node().Status().Members; len(members) != 1 {
				s.find("the lone copy has the members %+v", members)
			}
		})
	}
}

// Two VMs return to before the upgrade that gave their directories identities.
func TestCopiesFromBeforeUpgrade(t *testing.T) {
	for _, away := range need.Cases(1, absences...) {
		withStory(t, 1, 3, func(s *story) {
			s.begin(false, true)
			s.upgrade()
			s.setBack(s.past[:2], away)
		})
	}
}

// Two copies elect a leader, and the third node has lost what it knew of them. It cannot stop them, but neither follows nor
// gives up its entries, however far they go on.
func TestUnrecognisedCopies(t *testing.T) {
	for seed := range uint64(need.Count(1, 3)) {
		withStory(t, seed, 3, func(s *story) {
			s.begin(false, false)
			s.set(s.t, s.hosts[0], keptValue)
			time.Sleep(time.Second)
			keeper := s.hosts[2]
			keeper.stop()
			keeper.disk.Remove("/data/raft/peers")
			s.log.mayFork.Store(true)
			for _, m := range s.past[:2] {
				s.restore(m)
			}
			runAll(s.hosts[:2])
			s.fork(s.past[:2], 4*int(seed))
			keeper.run()
			ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
			defer cancel()
			s.watch(ctx, keeper)
			wantWaiting(s.t, keeper, "not following", "Keep every directory")
			for _, h := range s.hosts {
				if v := h.node().Health(context.Background()).Judge(); v.Level != health.Critical || v.Findings[0].Cause != health.TwoHistories {
					s.find("%s says %+v", h, v)
				}
			}
			if !stores(keeper, keptValue) {
				s.find("%s has lost the write", keeper)
			}
		})
	}
}

// story is the life of a cluster, with a snapshot of each VM after each step.
type story struct {
	*world
	t       *testing.T
	dice    *rand.Rand
	running []*host
	old     bool // the cluster is at the version that records no directories
	past    []moment
	knows   map[*host]map[string]bool // the ids that a host's present directory has met
}

// moment is a snapshot of a VM.
type moment struct {
	host  *host
	disk  *virtual.Disk
	setup setup
	alone bool
}

func withStory(t *testing.T, seed uint64, nodes int, tell func(*story)) {
	simulate(t, func(t *testing.T) {
		w := newWorld(seed, nodes, bugs{})
		defer func() {
			w.close()
			for _, text := range w.found() {
				t.Errorf("HOLDFAST_SEED=%d: %s", seed, text)
			}
			if t.Failed() {
				kept, err := w.keep("")
				t.Logf("the log is kept in %s (%v)", kept, err)
			}
		}()
		tell(&story{world: w, t: t, dice: w.dice(2), knows: map[*host]map[string]bool{}})
	})
}

// restart starts a host with the settings of the present.
func (s *story) restart(h *host) {
	alone, old := len(s.running) == 1, s.old
	h.stop()
	h.change(func(setup *setup) {
		setup.wrong = func(c *cluster.Config) {
			if alone {
				c.Join, c.BootstrapExpect = nil, 0
			}
			if old {
				c.MaxClusterVersion = int(fsm.Version2)
			}
		}
	})
	h.run()
}

func (s *story) begin(alone, old bool) {
	s.running, s.old = s.hosts, old
	if alone {
		s.running = s.hosts[:1]
	}
	for _, h := range s.running {
		s.restart(h)
	}
	s.settle()
}

// settle ends a step with a write, and with a snapshot of each VM.
func (s *story) settle() {
	if len(s.running) > 1 {
		s.mustBeReady(s.t)
	}
	s.set(s.t, s.running[0], "old")
	time.Sleep(2 * time.Second) // the nodes ask each other once a second how far they have come
	for _, h := range s.running {
		disk := h.alive().disk.Left(true)
		if s.old { // the release of that version has none of these files
			for _, name := range []string{"directory", "admitted", "peers", "committed"} {
				disk.Remove("/data/raft/" + name)
			}
		}
		s.past = append(s.past, moment{h, disk, h.setupNow(), len(s.running) == 1})
		if s.knows[h] == nil {
			s.knows[h] = map[string]bool{}
		}
		for _, other := range s.running {
			s.knows[h][other.setupNow().id] = true
		}
	}
}

func (s *story) grow() {
	s.running = s.hosts
	for _, h := range s.running {
		s.restart(h)
	}
	s.settle()
}

func (s *story) upgrade() {
	s.old = false
	for _, h := range s.running {
		s.restart(h)
		time.Sleep(time.Second)
	}
	s.settle()
}

// replace gives a host an empty disk, and an id that may be new.
func (s *story) replace(h *host, id string) {
	h.stop()
	h.empty()
	delete(s.knows, h)
	if before := h.setupNow().id; before != id && s.dice.IntN(2) == 0 {
		s.leaving = append(s.leaving, before)
	}
	h.change(func(setup *setup) { setup.id = id })
	s.restart(h)
	s.settle()
}

// compact writes until snapshots have replaced the log.
func (s *story) compact(h *host) {
	for i := 0; i < 40 && s.ask(h, "SET", "filler", strings.Repeat("x", 1<<10)) == "OK"; i++ {
		time.Sleep(50 * time.Millisecond)
	}
}

// live takes random steps, and leaves the cluster complete.
func (s *story) live() {
	s.begin(s.dice.IntN(2) == 0, s.dice.IntN(2) == 0)
	for range s.dice.IntN(6) {
		h, step := s.running[s.dice.IntN(len(s.running))], s.dice.IntN(5)
		s.Note("step %d at %s", step, h)
		switch {
		case step == 0:
			s.compact(h)
			s.settle()
		case step == 1:
			s.restart(h)
			s.settle()
		case step == 2 && s.old:
			s.upgrade()
		case len(s.running) == 1:
			s.grow()
		case s.dice.IntN(2) == 0:
			s.replace(h, h.setupNow().id)
		default:
			s.replaced++
			s.replace(h, fmt.Sprintf("%s-%d", h.name, s.replaced))
		}
	}
	if len(s.running) == 1 {
		s.grow()
	}
	if s.old && s.dice.IntN(4) > 0 {
		s.upgrade()
	}
}

// pickCopies returns earlier moments of some hosts, but not of all. Half the time they are close together.
func (s *story) pickCopies() (copies []moment) {
	near, together := s.dice.IntN(len(s.past)), s.dice.IntN(2) == 0
	for _, i := range s.dice.Perm(len(s.hosts))[:1+s.dice.IntN(len(s.hosts)-1)] {
		if !together {
			near = s.dice.IntN(len(s.past))
		}
		from := slices.Concat(s.past[near:], s.past)
		copies = append(copies, from[slices.IndexFunc(from, func(m moment) bool { return m.host == s.hosts[i] })])
	}
	return copies
}

// absences are where the keepers are when the copies start.
var absences = []string{"present", "cut off", "down"}

const (
	keptValue   = "of the keepers"
	forkedValue = "of the copies"
)

func (s *story) setBack(copies []moment, away string) {
	s.set(s.t, s.hosts[0], keptValue)
	time.Sleep(7 * time.Second) // the nodes save what they know every five seconds
	s.log.mayFork.Store(true)
	keepers := slices.Clone(s.hosts)
	for _, m := range copies {
		s.Note("%s returns to an earlier state as %s, alone: %v; the keepers are %s", m.host, m.setup.id, m.alone, away)
		keepers = slices.DeleteFunc(keepers, func(h *host) bool { return h == m.host })
		s.restore(m)
	}
	known := func(m moment) bool {
		return slices.ContainsFunc(keepers, func(h *host) bool { return s.knows[h][m.setup.id] })
	}
	var watching sync.WaitGroup
	ctx, stop := context.WithCancel(context.Background())
	defer watching.Wait()
	defer stop()
	for _, h := range keepers {
		watching.Go(func() { s.watch(ctx, h) })
	}

	switch away {
	case "cut off":
		s.split(keepers)
	case "down":
		for _, h := range keepers {
			h.kill(true)
		}
	}
	for _, m := range copies {
		m.host.run()
		if away == "present" && !m.alone && known(m) {
			watching.Go(func() { s.watch(ctx, m.host) })
		}
	}
	forked := away != "present" && s.fork(copies, 4*s.dice.IntN(3))
	s.network.Repair()
	runAll(keepers)
	time.Sleep(5 * time.Second)
	for _, m := range copies {
		if known(m) {
			watching.Go(func() { s.watch(ctx, m.host) })
		}
	}
	time.Sleep(10 * time.Second)

	if got := s.ask(keepers[0], "SET", "later", "v"); len(keepers) > len(s.hosts)/2 && got != "OK" {
		s.find("the keepers are a majority, but a write gets %q", got)
	}
	for _, h := range keepers {
		if !stores(h, keptValue) {
			s.find("%s has lost the write", h)
		}
	}
	if forked && !slices.ContainsFunc(copies, func(m moment) bool { return stores(m.host, forkedValue) }) {
		s.find("the write that the copies have acknowledged is lost")
	}
}

// restore returns a VM to a snapshot, and leaves it stopped.
func (s *story) restore(m moment) {
	s.oldCopies.Store(m.host.name, true)
	m.host.mount(m.disk.Left(false))
	m.host.change(func(now *setup) { *now = m.setup })
}

// split cuts all wires between some hosts and the others.
func (s *story) split(side []*host) {
	for _, h := range side {
		for _, other := range s.hosts {
			if a, b := h.setupNow().ip, other.setupNow().ip; !slices.Contains(side, other) {
				s.network.SetCut(true, virtual.Wire{From: a, To: b}, virtual.Wire{From: b, To: a})
			}
		}
	}
}

// fork reports whether the copies acknowledge a write. With each restart they outgrow more of the keepers' terms and indexes.
func (s *story) fork(copies []moment, restarts int) bool {
	time.Sleep(3 * time.Second)
	at := slices.IndexFunc(copies, func(m moment) bool { return s.ask(m.host, "SET", "forked", forkedValue) == "OK" })
	if at < 0 {
		return false
	}
	h := copies[at].host
	for range restarts {
		s.compact(h)
		h.stop()
		h.run()
		time.Sleep(2 * time.Second)
	}
	return true
}

// watch reads at a host until ctx ends. The host may refuse, but must not answer without the keepers' write.
func (s *story) watch(ctx context.Context, h *host) {
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		if got := s.ask(h, "GET", "k"); got != "" && got != keptValue {
			s.find("%s serves %q", h, got)
			return
		}
	}
}

// ask runs a command once, and returns "" if there is no reply within a second.
func (s *story) ask(h *host, args ...string) string {
	p := h.alive()
	if p == nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(p.ctx, time.Second)
	defer cancel()
	replies, _, _ := runCommands(ctx, p.node.Load(), s.newClient(h), false, [][]string{args})
	if len(replies) == 0 {
		return ""
	}
	return fmt.Sprint(replies[0])
}

// stores reports whether a value is in the log or the newest snapshot of a host's directory, which is what a recovery reads.
func stores(h *host, value string) bool {
	h.mu.Lock()
	c := storage.Config{Dir: "/data", FS: h.disk.Left(false), SegmentBytes: 64 << 10, SnapshotRetain: 2,
		Logger: slog.New(slog.DiscardHandler), RaftLogger: hclog.NewNullLogger()}
	h.mu.Unlock()
	id, err := storage.LoadIdentity(c, "")
	if err != nil {
		return false
	}
	disk, err := storage.Open(c, id.ClusterID, false, &storage.Health{})
	if err != nil {
		return false
	}
	defer disk.Close()
	var content bytes.Buffer
	if snapshots, _ := disk.Snapshots.List(); len(snapshots) > 0 {
		if _, state, err := disk.Snapshots.Open(snapshots[0].ID); err == nil {
			io.Copy(&content, state)
			state.Close()
		}
	}
	index, _ := disk.Log.FirstIndex()
	for entry := (raft.Log{}); disk.Log.GetLog(index, &entry) == nil; index++ {
		content.Write(entry.Data)
	}
	return strings.Contains(content.String(), value)
}
