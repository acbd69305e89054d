package sim

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/cluster/health"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/virtual"
)

// The guarantees of docs/operate/failures.md.
const (
	leftIfStalled = 3 * time.Second
	leftIfSlow    = 15 * time.Second
	resumesWithin = 2 * time.Second
	leastSlow     = 20 * time.Millisecond // a shorter wait is no reason to leave a node
)

// degradation is a kind of fault at a place: the leader, a follower, the link between those two, or that between an agent and its node.
type degradation struct{ kind, at string }

func (l degradation) stalls() bool {
	return l.kind == "firewall" || l.kind == "mtu" || l.kind == "hung-disk"
}

func allDegradations() (all []degradation) {
	for _, kind := range []string{"firewall", "mtu", "far", "thin", "lossy", "throttle", "slow-disk", "hung-disk"} {
		all = append(all, degradation{kind, "leader"}, degradation{kind, "follower"})
		if wireDegradations[kind] != nil {
			all = append(all, degradation{kind, "link"}, degradation{kind, "agent"})
		}
	}
	return all
}

// quickDegradations has each place once. It lacks lossy links, whose outcome depends on luck that the seed does not fix.
var quickDegradations = []degradation{{"firewall", "follower"}, {"mtu", "link"}, {"thin", "agent"}, {"hung-disk", "leader"}}

// TestDegradation tries every degradation at a random severity and for a random time. HOLDFAST_SIM_ROUNDS is how often.
// A single round, as in `make test`, has only quickDegradations.
func TestDegradation(t *testing.T) {
	rounds := harness.Setting(t, "HOLDFAST_SIM_ROUNDS", need.Count(1, 4), strconv.Atoi)
	seed := need.Seed(t)
	degradations := allDegradations()
	if rounds == 1 && os.Getenv("HOLDFAST_SEED") == "" {
		degradations = quickDegradations
	}
	for _, l := range degradations {
		t.Run(l.kind+"-"+l.at, func(t *testing.T) {
			t.Parallel()
			for round := range uint64(rounds) {
				nodes := []int{5, 3, 3, 3}[(seed+round)%4]
				t.Run("", func(t *testing.T) { inRegion(t, seed+round, nodes, nil, func(r *region) { r.endure(t, l) }) })
			}
		})
	}
}

// degrade begins a degradation of some nodes.
func (r *region) degrade(l degradation, victims ...*host) {
	switch {
	case l.kind == "slow-disk":
		latency := 40*time.Millisecond + upTo(r.dice, 600*time.Millisecond)
		r.Note("the disks of %v take %v", victims, latency)
		r.slowDisks(victims, latency)
		return
	case wireDegradations[l.kind] == nil:
		r.Note("%s of %v", l.kind, victims)
		r.Do(l.kind, victims, r.dice)
		return
	}
	these, those := addresses(victims), [][]string{addresses(r.hosts), r.everyone()}[r.dice.IntN(2)]
	switch l.at {
	case "link":
		those = addresses([]*host{r.leader()})
	case "agent":
		those = []string{r.zoneOf(victims[0]).agent.ip}
	case "all":
		those = these
	}
	wires := bothWays(these, those)
	if l.stalls() { // one direction is enough
		wires = [][]virtual.Wire{wires, between(these, those), between(those, these)}[r.seed%3]
	}
	severity := wireDegradations[l.kind](r.dice)
	r.Note("%+v on %v", severity, wires)
	r.network.Degrade(severity, wires...)
}

func (r *region) endure(t *testing.T, l degradation) {
	victim := r.follower()
	if l.at == "leader" || l.at == "agent" && r.dice.IntN(2) == 0 {
		victim = r.leader()
	}
	r.startLoad()
	checkVouching := r.relyOn(victim)
	electionsBefore, movesBefore := r.movements()
	began := time.Now()
	r.degrade(l, victim)
	checkVouching()
	time.Sleep(time.Until(began.Add(leftIfSlow)))
	if l.at != "agent" {
		r.wantNamed(victim)
	}
	time.Sleep(5*time.Second + upTo(r.dice, time.Duration(need.Count(5, 60))*time.Second))
	ended := time.Now()
	elections, moves := r.movements()
	if elections -= electionsBefore; elections > 2 || elections > 0 && l.at != "leader" {
		r.find("%d elections", elections)
	}
	r.wantTerseLog(elections)
	r.wantResumption(victim)

	victim.kill(false)
	time.Sleep(5 * time.Second)
	var pause time.Duration
	for _, z := range r.zones {
		_, longest := z.waited(began.Add(-time.Second), ended)
		during, _ := z.waited(began.Add(leftIfSlow), ended)
		stopped, _ := z.waited(time.Now().Add(-4*time.Second), time.Now())
		before, _ := z.waited(r.start, began) // with five nodes, a zone gains by getting the leader
		if l.stalls() && longest > leftIfStalled || during > max(2*stopped, 2*before, leastSlow) {
			r.find("in the zone of %s the longest wait was %v, and the mean after %v was %v; it is %v with %s stopped",
				z.node, longest, leftIfSlow, during, stopped, victim)
		}
		pause = max(pause, longest)
	}
	t.Logf("the longest wait was %v, with %d elections and %d changes of agents", pause, elections, moves-movesBefore)
}

// relyOn connects clients that rely on a node's copy. check changes what they rely on, in another zone. If the node then stands still,
// they must all have noticed.
func (r *region) relyOn(victim *host) (check func()) {
	r.admin("ACL", "SETUSER", "former", "on", ">secret", "~*", "+@all")
	clients := map[string]*respClient{}
	for _, command := range []string{"SUBSCRIBE news", "CLIENT TRACKING ON", "XREAD BLOCK 0 STREAMS jobs 0", "BLPOP queue 0"} {
		clients[command] = r.dialNode(victim).send(strings.Fields(command)...)
	}
	behindAgent, other := r.dial(r.zoneOf(victim).agent.ip), r.dial(r.zoneOf(r.others(victim)[0]).agent.ip)
	r.clients.conns = append(r.clients.conns, behindAgent, other)
	clients["XREAD at its agent"] = behindAgent.send("XREAD", "BLOCK", "0", "STREAMS", "jobs", "0")
	time.Sleep(100 * time.Millisecond)
	clients["SUBSCRIBE news"].within(time.Second)
	clients["CLIENT TRACKING ON"].within(time.Second)
	return func() {
		time.Sleep(500 * time.Millisecond)
		r.must(other, "XADD", "jobs", "*", "field", "value")
		applied := victim.node().Status().AppliedIndex
		other.send("ACL", "DELUSER", "former")
		time.Sleep(leftIfStalled)
		if _, err := other.within(time.Millisecond); err != nil || victim.node().Status().AppliedIndex > applied {
			return
		}
		for name, c := range clients {
			if _, err := c.within(time.Millisecond); errors.Is(err, os.ErrDeadlineExceeded) {
				r.fail("vouching", "%s stands still, and its client of %s has noticed nothing", victim, name)
			}
		}
		former := r.dial(victim.setupNow().ip)
		defer former.close()
		former.do("AUTH", "former", "secret")
		if _, err := former.send("GET", "k").within(time.Second); err == nil {
			r.find("a deleted user reads at %s", victim)
		}
	}
}

// wantNamed asks all nodes for the status. A node that reaches no majority cannot tell more than that.
func (r *region) wantNamed(victim *host) {
	var asking sync.WaitGroup
	for _, h := range r.hosts {
		asking.Go(func() {
			findings := h.node().Health(context.Background()).Judge().Findings
			r.Note("%s says %v", h, findings)
			names := func(f health.Finding) bool {
				return strings.Contains(f.Summary, victim.name) || h == victim && f.Cause == health.NoQuorum
			}
			misleads := func(f health.Finding) bool {
				blamesAnother := f.Cause == health.MemberSlow && f.Node != victim.name
				return blamesAnother || f.Cause == health.NoLeader || strings.Contains(strings.ToLower(f.Remedy), "restart")
			}
			if !slices.ContainsFunc(findings, names) || slices.ContainsFunc(findings, misleads) {
				r.find("%s is degraded, and %s says %v", victim, h, findings)
			}
		})
	}
	asking.Wait()
}

// wantTerseLog checks the new leader's line, and that raft's fragments are left out.
func (r *region) wantTerseLog(elections int) {
	log := r.log.String()
	leader := r.leader()
	line := regexp.MustCompile(fmt.Sprintf(`%s leader leader=%[1]s term=%d previous=n\d cause=.+ waited=\d`, leader, leader.node().Status().Term))
	if lines := len(line.FindAllString(log, -1)); lines != min(elections, 1) {
		r.find("%d lines match %s", lines, line)
	}
	if fragment := regexp.MustCompile(`raft: .*(vote|heartbeat|contact).*`).FindString(log); fragment != "" {
		r.find("the log has %q", fragment)
	}
}

// wantResumption repairs all faults. The node must soon take entries and writes again, and later be called healthy.
func (r *region) wantResumption(victim *host) {
	r.Note("repaired")
	r.Repair()
	repaired, applied := time.Now(), victim.node().Status().AppliedIndex
	if !within(resumesWithin, func() bool { return victim.node().Status().AppliedIndex > applied }) {
		r.find("%s applies nothing after the fault", victim)
	}
	c := r.dialNode(victim)
	within(resumesWithin, func() bool {
		_, err := c.do("SET", "k", "v")
		return err == nil
	})
	if took := time.Since(repaired); took > resumesWithin {
		r.find("the first write at %s has ended %v after the fault", victim, took)
	}
	var verdict health.Verdict
	isHealthy := func() bool {
		time.Sleep(time.Second)
		verdict = victim.node().Health(context.Background()).Judge()
		return verdict.Level == health.OK
	}
	if !within(leftIfSlow, isHealthy) {
		r.find("after the fault, %s says %v", victim, verdict.Findings)
	}
}
