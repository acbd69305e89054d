//go:build long

package clients

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

var emulated = []string{"--cluster-mode", "emulated"}

// A site is where clients connect: the nodes of a cluster, or its agent.
type site struct {
	*harness.Cluster
	agent     *harness.Node // nil at the nodes
	addrs     []string      // for the clients' configuration
	sentinels []string      // the Sentinel ports of the same servers
}

// atNodes starts a cluster whose nodes have some flags.
func atNodes(t *testing.T, flags ...string) site {
	t.Helper()
	s := newSite(t, flags...)
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	suite.AgreeOnPlace(t, s.Cluster)
	return s
}

// newSite returns a cluster that has yet to start.
func newSite(t *testing.T, flags ...string) site {
	t.Helper()
	flags = append([]string{"--requirepass", password, "--sentinel-names", masterName}, flags...)
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Flags: flags})
	if err != nil {
		t.Fatal(err)
	}
	suite.EndsWith(t, c)
	s := site{Cluster: c, addrs: c.Addrs()}
	for i, n := range c.Nodes {
		s.sentinels = append(s.sentinels, suite.SentinelAddr(c, i+1))
		n.Flags = append(n.Flags, "--sentinel-listen", s.sentinels[i])
		n.Password = password
	}
	return s
}

// atAgent starts a cluster, and an agent that has some flags.
func atAgent(t *testing.T, flags ...string) site {
	t.Helper()
	return atNodes(t).withAgent(t, flags...)
}

func (s site) withAgent(t *testing.T, flags ...string) site {
	t.Helper()
	s.sentinels = []string{suite.SentinelAddr(s.Cluster, 0)}
	s.agent = suite.StartAgent(t, s.Cluster, 1, append([]string{"--password", password, "--sentinel-listen", s.sentinels[0]}, flags...)...)
	s.addrs = []string{s.agent.Addr}
	return s
}

func (s site) atSentinelPorts() site {
	s.addrs = s.sentinels
	return s
}

// used waits until all nodes take clients, and returns the one behind the agent, or the one that the nodes name to clients.
func (s site) used(t *testing.T) *harness.Node {
	t.Helper()
	named := suite.AgreeOnPlace(t, s.Cluster)
	if s.agent == nil {
		return named
	}
	var used *harness.Node
	wait.For(t, func() (err error) {
		used, err = s.UsedBy(s.agent)
		return err
	})
	return used
}

// A fault is something that happens to a node.
type fault struct {
	name  string
	begin func(*harness.Node) error
}

var (
	kill  = fault{"kill", (*harness.Node).Kill}
	stop  = fault{"stop", (*harness.Node).Stop}
	pause = fault{"pause", (*harness.Node).Pause}
)

// A worker is a client that counts.
type worker struct {
	*suite.Counter
	prompt bool          // at the nodes, it has at most one error in a fault, apart from earlyRefusals
	only   *harness.Node // if it knows no other node, and so has to wait for the return of this one
}

// killInTurn kills each node, and then the one that the clients use until that has been killed HOLDFAST_KILLS times. Default: 3.
func (s site) killInTurn(t *testing.T, workers []worker) {
	t.Helper()
	s.inflict(t, kill, workers, s.Nodes, harness.Setting(t, "HOLDFAST_KILLS", 3, strconv.Atoi))
}

// inflict applies a fault to some nodes in turn, and then to the one that the clients use until that has had it some times. The
// workers must go on before the node returns. It logs a table of what they have seen, the return included.
func (s site) inflict(t *testing.T, f fault, workers []worker, nodes []*harness.Node, times int) {
	t.Helper()
	type record struct {
		errors []int           // in each fault
		pauses []time.Duration // in each fault
	}
	records := make([]record, len(workers))
	var hit []bool // whether the fault was of the used node
	for i := 0; i < len(nodes) || times > 0; i++ {
		used := s.used(t)
		n := used
		if i < len(nodes) {
			n = nodes[i]
		}
		if n == used {
			times--
		}
		hit = append(hit, n == used)
		s.breakAndRepair(t, f, n, workers)
		for j, w := range workers {
			_, longest, failures := w.State()
			w.Reset()
			s.evaluate(t, fmt.Sprintf("%s, %s of %s", w.Name, f.name, n.Name), w, longest, failures)
			records[j].errors = append(records[j].errors, len(failures))
			records[j].pauses = append(records[j].pauses, longest)
		}
	}
	table := fmt.Sprintf("summary of %s, %s: the longest pause in ms, and /errors; * is the node that clients use", t.Name(), f.name)
	for j, w := range workers {
		table += fmt.Sprintf("\n%-12s", w.Name)
		for i := range hit {
			mark := map[bool]string{true: "*", false: " "}[hit[i]]
			table += fmt.Sprintf(" %6d/%-3d%s", records[j].pauses[i].Milliseconds(), records[j].errors[i], mark)
		}
	}
	t.Log(table)
}

func (s site) breakAndRepair(t *testing.T, f fault, n *harness.Node, workers []worker) {
	t.Helper()
	if err := f.begin(n); err != nil {
		t.Fatal(err)
	}
	goOn(t, slices.DeleteFunc(slices.Clone(workers), func(w worker) bool { return w.only == n }))
	if f.name == pause.name {
		n.Resume()
	}
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	s.used(t)
	goOn(t, workers)
}

// goOn returns when each worker has counted some more.
func goOn(t *testing.T, workers []worker) {
	t.Helper()
	var counters []*suite.Counter
	for _, w := range workers {
		counters = append(counters, w.Counter)
	}
	suite.WaitAll(t, counters, 20)
}

// timedOut matches the error of a client whose time limit has passed.
var timedOut = regexp.MustCompile(`(?i)timeout|timed out`)

// evaluate checks the failures of a worker in one fault.
func (s site) evaluate(t *testing.T, what string, w worker, longest time.Duration, failures []string) {
	t.Helper()
	if len(failures) == 0 {
		return
	}
	report := fmt.Sprintf("%s: %d errors in %v: %.600s", what, len(failures), longest, strings.Join(slices.Compact(slices.Clone(failures)), "; "))
	allowed := len(failures)
	if s.agent != nil {
		allowed = 0
	} else if w.prompt {
		allowed = 1 // the command that crosses the end of its connection, also at a stop: these nodes redirect nobody
		allowed += earlyRefusals(longest, failures)
	}
	wrong := slices.ContainsFunc(failures, func(text string) bool { return strings.Contains(text, suite.WentBack) })
	switch {
	case wrong || len(slices.DeleteFunc(slices.Clone(failures), timedOut.MatchString)) > allowed:
		t.Error(report)
	case len(failures) > allowed:
		need.TooSlow(t, "%s", report)
	default:
		t.Log(report)
	}
}

// earlyRefusals counts the refused connections of a short pause. A client can notice a node's death before the node that it then
// asks does, and is told the dead one again.
func earlyRefusals(longest time.Duration, failures []string) (count int) {
	for _, text := range failures {
		if longest < 250*time.Millisecond && strings.Contains(strings.ToLower(text), "refused") {
			count++
		}
	}
	return count
}

// checkCounts checks that through an agent each increment has counted once. At the nodes, some libraries resend a command that has run.
func (s site) checkCounts(t *testing.T, workers []worker) {
	t.Helper()
	for _, w := range workers {
		surplus := w.Surplus()
		if surplus == 0 {
			continue
		}
		t.Logf("%s: the counter is off by %d", w.Name, surplus)
		if s.agent != nil && (surplus < 0 || surplus > w.Failed()) { // evaluate has judged the failures, such as timeouts
			t.Fail()
		}
	}
}
