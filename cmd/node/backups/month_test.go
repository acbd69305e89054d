package backups

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/test/kit/need"
)

// With the tag long, this is a month of hourly backups. It keeps a quarter of the default, because listing them takes most of
// the time. Without the tag, it has fewer and shorter intervals, in which a busy cluster writes more segments than maxRemoveFailures.
func TestMonthOfBackups(t *testing.T) {
	config, intervals := Config{Every: 2 * time.Minute, Keep: 5, LogEvery: time.Second}, 20
	if need.IsLong {
		config, intervals = Config{Every: time.Hour, Keep: 12, LogEvery: 2 * time.Minute}, 31*24
	}
	longestLock := time.Duration(config.Keep-1) * config.Every // that the manual supports
	for _, lock := range []time.Duration{0, longestLock} {
		t.Run(fmt.Sprint("lock of ", lock), func(t *testing.T) {
			t.Parallel()
			seed := need.Seed(t)
			t.Log("seed", seed)
			synctest.Test(t, func(t *testing.T) { newMonth(t, config, lock, seed).run(intervals) })
		})
	}
}

// month is a cluster, its successors and their destination.
type month struct {
	t      *testing.T
	dice   *rand.Rand
	store  *memoryStore
	manual manual

	cluster *fakeCluster
	nodes   map[string]*Schedule
	stop    func()
	idle    bool
	reasons map[string]int // how often each rule has explained a file
}

// checkDelay is the longest time from a backup to the check that follows it.
const checkDelay = 2 * time.Second

func newMonth(t *testing.T, config Config, lock time.Duration, seed uint64) *month {
	m := &month{t: t, dice: rand.New(rand.NewPCG(seed, 0)), store: newMemoryStore(lock, seed), reasons: map[string]int{}}
	config.To, config.Store = "memory", m.store
	m.manual = manual{Config: config, lock: lock}
	return m
}

func (m *month) run(intervals int) {
	every := m.manual.Every
	end := time.Now().Add(time.Duration(intervals) * every)
	m.store.set(refusesBackups) // so the archive begins before any backup
	m.cluster = newFakeCluster(m.t, "first", fsm.New())
	m.nodes, m.stop = m.start(m.cluster, "a", "b")
	for range 20 {
		m.cluster.do("DEL nothing")
		time.Sleep(m.manual.LogEvery)
	}
	m.store.set(working)
	m.idle = true // and the first backup has no keys
	m.check()

	events := []func(){
		func() {}, m.changeLeader, m.askForBackups, m.flush, m.startCopy, m.loseSite, m.loseLog,
		func() { m.suffer(down) }, func() { m.suffer(refusesBackups) }, func() { m.suffer(cutsBackups) }, func() { m.suffer(flaky) },
	}
	for time.Now().Before(end) && !m.t.Failed() {
		for _, i := range m.dice.Perm(len(events)) {
			m.idle = m.dice.IntN(3) == 0
			m.pass(m.manual.LogEvery + m.upTo(every/2)) // a new leader archives only from its next poll on
			events[i]()
			m.check()
		}
		m.t.Log("all is explained at", time.Now())
	}
	m.settle()
	m.t.Log(m.reasons)
}

// settle checks that the exceptions end: only the plain history is left once the operator has removed what is theirs to remove.
func (m *month) settle() {
	m.idle = false
	history := time.Duration(m.manual.Keep) * m.manual.Every
	for i := range 100 {
		m.cluster.do("SET %d 0", i)
	}
	m.pass(history)
	for _, name := range m.manual.succeeded {
		if err := m.store.Remove(m.t.Context(), name); err != nil {
			m.t.Error(err)
		}
	}
	time.Sleep(max(m.manual.Every, time.Hour-history+m.manual.Every))
	m.check()
	files, _ := m.store.contents()
	for name, file := range files {
		if age := time.Since(file.at); age > history {
			m.t.Fatalf("%s is left after %v", name, age)
		}
	}
	if got := len(m.manual.backups); got != m.manual.Keep {
		m.t.Errorf("%d backups are left, want %d", got, m.manual.Keep)
	}
}

func (m *month) start(c *fakeCluster, names ...string) (nodes map[string]*Schedule, stop func()) {
	nodes = map[string]*Schedule{}
	var stops []func()
	for _, name := range names {
		s, err := NewSchedule(m.manual.Config, quiet)
		if err != nil {
			m.t.Fatal(err)
		}
		s.poll = min(m.manual.LogEvery/4, 10*time.Second) // a month has ten million of the usual interval
		nodes[name] = s
		stops = append(stops, s.Start(fakeNode{c, name}))
	}
	stop = func() {
		for _, stop := range stops {
			stop()
		}
	}
	m.t.Cleanup(stop)
	return nodes, stop
}

func (m *month) leader() *Schedule { return m.nodes[m.cluster.leader] }

func (m *month) upTo(most time.Duration) time.Duration {
	return time.Duration(m.dice.Int64N(int64(most)))
}

// step commits what a client writes, or what an idle cluster does by itself.
func (m *month) step() {
	if m.idle {
		m.cluster.change(func() { m.cluster.commit(fsm.AppendCheck(nil, now())) })
	} else {
		m.cluster.do("INCR %d", m.dice.IntN(100))
	}
}

func (m *month) pass(d time.Duration) {
	for range d / m.manual.LogEvery {
		m.step()
		time.Sleep(m.manual.LogEvery)
	}
}

func (m *month) changeLeader() {
	m.cluster.elect(map[string]string{"a": "b", "b": "a"}[m.cluster.leader])
}

func (m *month) askForBackups() {
	for range 1 + m.dice.IntN(7) {
		m.leader().Ask(m.t.Context(), false)
		m.pass(2 * m.manual.LogEvery)
	}
}

// flush leaves the cluster with one key or none, at times for longer than its history.
func (m *month) flush() {
	m.cluster.do("FLUSHALL")
	if m.dice.IntN(2) == 0 {
		m.cluster.do("INCR 0")
	}
	m.idle = true
	intervals := []int{1, 2, m.manual.Keep + 1}[m.dice.IntN(3)]
	m.pass(time.Duration(intervals) * m.manual.Every)
}

// suffer has the store fail for a while, during which the leader changes and an operator tries a backup.
func (m *month) suffer(fault storeFault) {
	m.store.set(fault)
	m.leader().Ask(m.t.Context(), false)
	m.pass(m.upTo(m.manual.Every))
	m.changeLeader()
	m.pass(m.upTo(m.manual.Every))
	m.store.set(working)
}

// loseLog makes a gap in the archive, whose next chain begins long before its first backup.
func (m *month) loseLog() {
	m.store.set(refusesBackups)
	m.cluster.do("INCR 0")
	m.cluster.change(func() { clear(m.cluster.log) })
	m.suffer(refusesBackups)
}

func (m *month) restore(id string, until Point) *fakeCluster {
	r, err := NewRestore(m.manual.To, until, m.manual.Access, quiet)
	if err != nil {
		m.t.Fatal(err)
	}
	machine, err := r.Seed(m.t.Context(), true)
	if err != nil {
		m.t.Fatal(err)
	}
	return newFakeCluster(m.t, id, machine)
}

// startCopy runs a cluster with the same settings, which is stopped during its claim.
func (m *month) startCopy() {
	c := m.restore("copy", Point{})
	m.store.set(flaky)
	_, stop := m.start(c, "a")
	time.Sleep(m.upTo(maxWatchInterval) + time.Second)
	m.store.set(down)
	stop()
	m.store.set(working)
}

// loseSite replaces the cluster by one that has all of its writes, or lacks the last.
func (m *month) loseSite() {
	m.cluster.do("INCR 0")
	time.Sleep(time.Millisecond)
	var until Point
	if m.dice.IntN(4) == 0 {
		until = Point{time: time.Now().Add(-time.Millisecond).Truncate(time.Millisecond)}
	}
	m.cluster.do("INCR 0")
	m.stop()
	if !until.IsEnd() {
		m.manual.succeeded = append(m.manual.succeeded, RecordOf(m.cluster.machine).Name)
	}
	m.cluster = m.restore(fmt.Sprint("restored at ", time.Now()), until)
	m.nodes, m.stop = m.start(m.cluster, "a", "b")
}

// check waits for a backup, and evaluates what retention has left.
func (m *month) check() {
	t, began := m.t, time.Now()
	for m.leader().Record().At.Before(began) {
		if time.Since(began) > 2*m.manual.Every {
			t.Fatalf("no backup since %v: %+v", began, m.leader().Record())
		}
		if time.Since(began)%m.manual.LogEvery == 0 {
			m.step()
		}
		time.Sleep(time.Second)
	}
	synctest.Wait()
	files, past := m.store.contents()
	m.manual.read(files, past)
	var unexplained []string
	for _, name := range slices.Sorted(maps.Keys(files)) {
		reason := m.manual.explain(name, files[name])
		m.reasons[reason]++
		if reason == "" {
			unexplained = append(unexplained, name)
		}
	}
	if unexplained != nil {
		t.Fatalf("at %v the manual does not explain %d files, such as %s", time.Now(), len(unexplained), unexplained[0])
	}
	m.checkBound(len(files))
	m.checkHistory(past)
	if failure := m.leader().Health().Retention; failure != "" {
		t.Errorf("at %v retention has failed: %s", time.Now(), failure)
	}
}

// checkBound allows twice the intervals, since backups with keys are counted apart and a failing store stretches an interval.
func (m *month) checkBound(files int) {
	perInterval := int(m.manual.Every / m.manual.LogEvery)
	if m.manual.lock > 0 {
		perInterval *= 2 // the end markers
	}
	if most := 2 * (m.manual.Keep + len(m.manual.succeeded)) * perInterval; files > most {
		m.t.Errorf("at %v there are %d files, want at most %d", time.Now(), files, most)
	}
}

// checkHistory checks that retention has not removed too much.
func (m *month) checkHistory(past map[string]storedFile) {
	has := map[time.Time]bool{}
	for _, e := range m.manual.backups {
		has[e.at.Truncate(m.manual.Every)] = true
	}
	oldest := time.Now().Truncate(m.manual.Every).Add(-time.Duration(m.manual.Keep-1) * m.manual.Every)
	for _, e := range backupFilesOf(slices.Collect(maps.Keys(past))) {
		if !past[e.name].cut && !e.at.Before(oldest) && !has[e.at.Truncate(m.manual.Every)] {
			m.t.Errorf("at %v the interval of %s has no backup left", time.Now(), e.name)
		}
	}
	o, err := List(m.t.Context(), m.manual.To, m.manual.Access, false)
	if err != nil {
		m.t.Fatal(err)
	}
	if len(o.Faults) > 0 {
		m.t.Errorf("at %v: %v", time.Now(), o.Faults)
	}
}
