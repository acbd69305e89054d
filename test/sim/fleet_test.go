package sim

import (
	"context"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/resp"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/virtual"
)

const (
	fleetNodes   = 3
	largestFleet = 5000 // agents that three nodes with two processors each must serve
	largeFleet   = 200  // agents from which the leader must not have most of them
)

// slowWait is the wait from which a request counts as delayed.
const slowWait = 100 * time.Millisecond

// These are the phases of a run, in seconds. The trigger comes between the baseline and the recovery.
const (
	startSeconds    = 2 // over which the pods start
	settleSeconds   = 10
	baselineSeconds = 5
	recoverySeconds = 10
	verdictSeconds  = 5
)

// A fleet under load is back to normal within 10 s after a trigger has ended, and no write is lost or applied twice.
//
//	HOLDFAST_FLEET_TRIGGERS=stall,burst   selects triggers
//	HOLDFAST_FLEET_AGENTS=1000            sets the size of the fleet, and of the nodes with it
//	HOLDFAST_FLEET_PROCESSORS=0.5         sets the size of the nodes
//	HOLDFAST_FLEET_UNLIMITED=1            takes the limit on handshakes out of the nodes
//	HOLDFAST_FLEET_TIMELINE=1             logs a line for each second
func TestFleet(t *testing.T) {
	size := sizeOfFleet(t, harness.Setting(t, "HOLDFAST_FLEET_AGENTS", need.Count(40, largeFleet), strconv.Atoi))
	seed := harness.Seed(t)
	for _, trigger := range selectTriggers(t, need.Cases(1, triggers...)) {
		t.Run(trigger.name, func(t *testing.T) { runFleet(t, seed, size, trigger) })
	}
}

// selectTriggers returns the triggers that HOLDFAST_FLEET_TRIGGERS names, which may be "all", or else the usual ones.
func selectTriggers(t *testing.T, usual []trigger) []trigger {
	return harness.Setting(t, "HOLDFAST_FLEET_TRIGGERS", usual, func(list string) ([]trigger, error) {
		if list == "all" {
			return triggers, nil
		}
		return triggersNamed(strings.Split(list, ",")...)
	})
}

func triggersNamed(names ...string) (selected []trigger, err error) {
	for _, name := range names {
		i := slices.IndexFunc(triggers, func(tr trigger) bool { return tr.name == name })
		if i < 0 {
			return nil, fmt.Errorf("no trigger %q", name)
		}
		selected = append(selected, triggers[i])
	}
	return selected, nil
}

// fleetSize is the size of a fleet and of its nodes.
type fleetSize struct {
	agents     int
	processors float64 // of each node
	unlimited  bool    // the nodes do not limit handshakes
}

// sizeOfFleet gives the nodes two processors for the largest fleet. Smaller fleets get more than their share, because a node's own
// work does not shrink, its batches do, and one handshake must not use up its quota.
func sizeOfFleet(t *testing.T, agents int) fleetSize {
	processors := 2 * math.Pow(float64(agents)/largestFleet, 0.75)
	return fleetSize{
		agents:     agents,
		processors: harness.Setting(t, "HOLDFAST_FLEET_PROCESSORS", processors, func(text string) (float64, error) { return strconv.ParseFloat(text, 64) }),
		unlimited:  harness.Setting(t, "HOLDFAST_FLEET_UNLIMITED", false, strconv.ParseBool),
	}
}

// share returns the fraction of a node's processors that it takes to use so much processor time within span.
func (s fleetSize) share(used, span time.Duration) float64 {
	return used.Seconds() / span.Seconds() / s.processors
}

// rollout returns how long it takes to replace all pods: five minutes for the largest fleet.
func (s fleetSize) rollout() time.Duration {
	return max(5*time.Minute*time.Duration(s.agents)/largestFleet, 15*time.Second)
}

// fleet is a world with many whole agents, and with nodes that pay for their work with processor time.
type fleet struct {
	*world
	size       fleetSize
	processors map[string]*virtual.Processors // by the name of the host
	limiting   atomic.Bool                    // the nodes limit handshakes
	timeline   timeline
	ledger     ledger

	pods         []atomic.Pointer[pod] // by slot
	started      atomic.Int64          // how many pods have started
	loadFactor   atomic.Int64          // multiplies the requests
	ctx          context.Context       // ends when the load stops
	applications sync.WaitGroup        // the goroutines that end once all pods have
}

// agentCost is what one agent costs the nodes: in a second of the baseline, and in connections for the trigger.
type agentCost struct {
	microseconds, bytes, entries float64
	conns                        float64
}

// runFleet applies a trigger to a new fleet, and reports what it finds.
func runFleet(t *testing.T, seed uint64, size fleetSize, tr trigger) (cost agentCost) {
	f := &fleet{size: size, pods: make([]atomic.Pointer[pod], size.agents)}
	simulate(t, func(t *testing.T) {
		f.world = newWorld(seed, fleetNodes, bugs{})
		if f.startNodes() {
			cost = f.run(t, tr)
		}
		f.close()
	})
	for _, text := range f.found() { // a failure within the bubble would end the test before it returns the cost
		t.Errorf("HOLDFAST_SEED=%d: %s", seed, text)
	}
	if f.Failed() {
		kept, err := f.keep("")
		t.Logf("the log is kept in %s (%v)", kept, err)
	}
	return cost
}

// startNodes starts the cluster at equal distances from everything, and creates the agents' user.
func (f *fleet) startNodes() bool {
	f.network.Level(250 * time.Microsecond)
	f.network.SetSteady()
	f.limits = func(c *resp.Config) { c.RequirePass = adminPassword }
	f.meterNodes()
	f.timeline.start = time.Now()
	runAll(f.hosts)
	if !f.Ready() {
		return false
	}
	nc, err := f.network.Dial("10.0.0.9", f.leader().setupNow().ip+clientPort, time.Second, func() bool { return true })
	if err == nil {
		defer nc.Close()
		admin := newRESPClient(virtual.ClientHandshake(nc))
		admin.do("AUTH", adminPassword)
		_, err = admin.do("ACL", "SETUSER", "agent", "on", ">"+agentPassword, "~*", "&*", "+@all")
	}
	if err != nil {
		f.find("create the agents' user: %v", err)
	}
	return err == nil
}

func (f *fleet) run(t *testing.T, tr trigger) agentCost {
	var stop context.CancelFunc
	f.ctx, stop = context.WithCancel(context.Background())
	f.loadFactor.Store(1)
	f.applications.Go(f.sampleEachSecond)
	f.setProcessors(math.Inf(1), f.hosts...) // the start is not under test
	f.eachSlot(startSeconds*time.Second, f.startPod)
	f.pass(settleSeconds)
	f.setProcessors(1, f.hosts...)
	f.limiting.Store(!f.size.unlimited)
	carried := f.carried()
	begun := f.pass(baselineSeconds)
	carried = f.carried() - carried

	f.Note("the trigger %s begins", tr.name)
	tr.apply(f, f.dice(uint64(crc32.ChecksumIEEE([]byte(tr.name)))))
	f.Note("the trigger ends")
	ended := f.pass(0)
	end := f.pass(recoverySeconds + verdictSeconds)
	stop()
	f.stopPods()

	if harness.Setting(t, "HOLDFAST_FLEET_TIMELINE", false, strconv.ParseBool) {
		t.Log(f.table(begun, max(ended, begun+1), end))
	}
	baseline := f.timeline.period(begun-baselineSeconds, begun)
	t.Log(f.judge(tr, baseline, begun, ended))
	if f.Ready() {
		f.checkWrites()
	}
	agentSeconds := float64(f.size.agents * baselineSeconds)
	return agentCost{
		microseconds: float64((baseline.used[0] + baseline.used[1] + baseline.used[2]).Microseconds()) / agentSeconds,
		bytes:        float64(carried) / agentSeconds,
		entries:      float64(baseline.entries) / agentSeconds,
		conns:        f.perAgent(f.timeline.period(begun, ended+recoverySeconds).conns),
	}
}

// pass waits for the start of a second of the timeline, and then for count seconds. It returns the number of the second that begins.
func (f *fleet) pass(count int) int {
	next := int((time.Since(f.timeline.start)+time.Second-1)/time.Second) + count
	time.Sleep(time.Until(f.timeline.start.Add(time.Duration(next) * time.Second)))
	return next
}

// stopPods ends any overload, waits for the outstanding requests, and kills the pods.
func (f *fleet) stopPods() {
	f.setProcessors(math.Inf(1), f.hosts...)
	for _, p := range f.livePods() {
		p.requests.Wait()
	}
	for _, p := range f.livePods() {
		p.kill()
	}
	f.applications.Wait()
}

func (f *fleet) perAgent(count int) float64 { return float64(count) / float64(f.size.agents) }

// connRate returns the connections that the mean agent opens in a second.
func (f *fleet) connRate(p period) float64 { return f.perAgent(p.conns) / float64(p.length) }

// judge notes the findings of a run whose trigger lasted from the second begun to before ended, and returns a summary.
func (f *fleet) judge(tr trigger, baseline period, begun, ended int) string {
	recovered := ended + recoverySeconds
	during, after := f.timeline.period(begun, recovered), f.timeline.period(recovered, recovered+verdictSeconds)
	for _, symptom := range slices.Concat(f.symptoms(baseline, f.calm()), f.crowding(baseline)) {
		f.find("before the trigger, %s", symptom)
	}
	for _, symptom := range slices.Concat(f.symptoms(after, baseline), f.crowding(after)) {
		f.find("%d s after the trigger, %s", recoverySeconds, symptom)
	}
	if conns := f.perAgent(during.conns); conns > tr.conns {
		f.find("the mean agent has opened %.1f connections, want at most %v", conns, tr.conns)
	}
	escape := ""
	if limit, ok := escapes[tr.name]; ok {
		took := f.escapeTime(begun, max(ended, begun+limit+2))
		escape = fmt.Sprintf(" the node is left after %.1f s;", took.Seconds())
		if took > time.Duration(limit)*time.Second {
			f.find("requests wait until %v after the fault began, want at most %d s", took, limit)
		}
	}

	normal := recovered + 1 // the second from which all periods as long as the verdict's are normal
	for normal > ended && len(f.symptoms(f.timeline.period(normal-1, normal-1+verdictSeconds), baseline)) == 0 {
		normal--
	}
	recovery := fmt.Sprintf("normal after %d s", normal-ended)
	if normal > recovered {
		recovery = "NOT recovered"
	}
	return fmt.Sprintf("%s for %d s, %d agents, %.2f processors:%s %s; %.1f connections an agent, %d elections, %d failed; processors %.0f %%, peak %.0f %%; "+
		"p50 %v, then %v; p99 %v, then %v; agents %v, then %v",
		tr.name, ended-begun, f.size.agents, f.size.processors, escape, recovery, f.perAgent(during.conns), during.elections+after.elections,
		during.failures+after.failures, 100*f.size.share(slices.Max(baseline.used[:]), baselineSeconds*time.Second),
		100*f.size.share(during.peak, time.Second), baseline.wait(50), after.wait(50), baseline.wait(99), after.wait(99), baseline.agents, after.agents)
}

// escapeTime returns how long after the start of the second begun the fault still delayed requests. It considers the seconds
// before end in which more than a hundredth of the requests were slow, and among those requests the one that ended last.
func (f *fleet) escapeTime(begun, end int) (took time.Duration) {
	for number := begun; number < end; number++ {
		if p := f.timeline.period(number, number+1); p.wait(99) > slowWait {
			took = max(took, p.lastSlowEnd-time.Duration(begun)*time.Second)
		}
	}
	return took
}

// calm returns what the baseline itself is compared with: no waits, and a connection for each agent in two seconds.
func (f *fleet) calm() period { return period{second: second{conns: f.size.agents}, length: 2} }

// symptoms returns the ways in which a period is not normal, compared with baseline.
func (f *fleet) symptoms(p, baseline period) (symptoms []string) {
	add := func(format string, args ...any) { symptoms = append(symptoms, fmt.Sprintf(format, args...)) }
	if limit := max(3*baseline.wait(50), 10*time.Millisecond); p.wait(50) > limit {
		add("the median wait is %v, want at most %v", p.wait(50), limit)
	}
	if limit := max(3*baseline.wait(99), slowWait); p.wait(99) > limit {
		add("the 99th percentile of waits is %v, want at most %v", p.wait(99), limit)
	}
	// Agents also connect without any trouble: to measure their distances, to return to a node that has recovered, or for their first
	// request of a kind.
	if rate, limit := f.connRate(p), max(1.5*f.connRate(baseline), 0.5); rate > limit {
		add("the mean agent opens %.2f connections a second, want at most %.2f", rate, limit)
	}
	if p.failures > 0 {
		add("%d requests fail, the first with: %v", p.failures, p.failure)
	}
	if p.elections > 0 {
		add("there are %d elections", p.elections)
	}
	if p.leader < 0 {
		add("there is no leader")
	}
	return symptoms
}

// crowding returns a symptom if the leader has much more than its share of a large fleet.
func (f *fleet) crowding(p period) []string {
	most := 0.6
	if slices.Contains(p.agents[:], 0) { // a node is down, so half is the leader's fair share
		most = 0.75
	}
	if f.size.agents < largeFleet || p.leader < 0 || f.perAgent(p.agents[p.leader]) <= most {
		return nil
	}
	return []string{fmt.Sprintf("the leader has %d of %d agents", p.agents[p.leader], f.size.agents)}
}
