//go:build linux

// Package chaos breaks a cluster of real processes in every way at once, and checks what the
// clients saw meanwhile. Each node runs on a host of its own: see package host. It needs root.
//
//   - chaos_test.go: TestChaos breaks the cluster at random. Begin there.
//   - faults.go, clocks.go, damage.go, members.go: how each fault of package faults is done here
//   - arena.go, client.go: the cluster, its clients, and the history of what they saw
//   - agents.go: agents. Their clients may see an error only if there is no majority.
//   - degradation_test.go, heal_test.go, power_test.go: one fault at a time, with clients that
//     measure their waits (probe.go)
package chaos

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"holdfast/internal/infotext"
	"holdfast/test/internal/consistency"
	"holdfast/test/internal/host"
	"holdfast/test/kit/harness"
)

// diskBytes is the size of each node's disk: enough for its log and snapshots, and small enough to
// fill.
const diskBytes = 256 << 20

// arena is a cluster that is broken, with its clients and their history.
type arena struct {
	*harness.Cluster
	network *host.Network // with a host for each node, also for those that join later
	outside *host.Host    // the last host of the network: for agents
	dir     string        // for logs and the history

	agents    []*harness.Node
	agentsDie bool // a test kills them: the connections of their clients may break

	book      *consistency.Book
	workloads []consistency.Workload
	stop      chan struct{} // closed to stop the clients
	running   sync.WaitGroup

	mu       sync.Mutex
	file     *os.File
	history  *bufio.Writer
	findings []string
	exempt   map[*harness.Node]bool // nodes with a full disk: they may end by themselves
	away     *harness.Node          // see leave

	longestRecovery time.Duration // until all nodes were ready again
}

// openArena makes an arena in a directory. No process runs before Start.
func openArena(dir, binary string, nodes int, seed uint64, flags ...string) (*arena, error) {
	a := &arena{dir: dir, stop: make(chan struct{}), exempt: map[*harness.Node]bool{}}
	a.book = &consistency.Book{Start: time.Now(), Seed: seed, Skew: maxOff, Find: a.find}
	var err error
	if a.file, err = os.Create(filepath.Join(dir, "history.jsonl")); err != nil {
		return nil, err
	}
	a.history = bufio.NewWriter(a.file)
	if a.network, err = host.NewNetwork(dir, nodes+spares+1, diskBytes, seed); err != nil {
		return nil, err
	}
	a.outside = a.network.Hosts[nodes+spares]
	var hosts []harness.Host
	for _, m := range a.network.Hosts {
		hosts = append(hosts, harness.Host{IP: m.IP, Dir: filepath.Join(m.Disk.Path, "data"), Enter: m.Enter})
	}
	a.Cluster, err = harness.New(harness.Config{Binary: binary, Dir: dir, Nodes: nodes, Hosts: hosts, Flags: flags})
	if err != nil {
		a.network.Close()
		return nil, err
	}
	for _, n := range a.Nodes {
		n.Flags = append(n.Flags, "--unsafe-clock", a.clockFile(n.Name))
	}
	return a, nil
}

// startClients starts clients of every workload at a node. They run until stop is closed.
func (a *arena) startClients(n *harness.Node) {
	for _, w := range a.workloads {
		for range 2 {
			c := a.newClient(n)
			a.running.Go(func() { c.Live(w, 25*time.Millisecond, a.stop) })
		}
	}
}

// Close ends everything. The directory stays.
func (a *arena) Close() error {
	a.Cluster.Close()
	for _, agent := range a.agents {
		agent.Kill()
	}
	a.network.Close()
	a.mu.Lock()
	defer a.mu.Unlock()
	return errors.Join(a.history.Flush(), a.file.Close())
}

// index returns the number of a node's host.
func (a *arena) index(n *harness.Node) int {
	for i := range a.Nodes {
		if a.Nodes[i] == n {
			return i
		}
	}
	panic("no such node")
}

func (a *arena) hostOf(n *harness.Node) *host.Host { return a.network.Hosts[a.index(n)] }

// event is a line of the history. Times are microseconds since the start.
type event struct {
	Call   int64    `json:"call"`
	End    int64    `json:"end"`
	Client int64    `json:"client,omitempty"`
	Node   string   `json:"node,omitempty"`
	Args   []string `json:"args,omitempty"`
	Reply  any      `json:"reply,omitempty"`
	Error  string   `json:"error,omitempty"`
	Note   string   `json:"note,omitempty"`
}

func (a *arena) record(e event) {
	line, err := json.Marshal(e)
	if err != nil {
		panic(err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.history.Write(append(line, '\n'))
}

// Note writes a line into the history.
func (a *arena) Note(format string, args ...any) {
	now := a.book.At(time.Now())
	a.record(event{Call: now, End: now, Note: fmt.Sprintf(format, args...)})
}

// maxFindings is how many findings are kept. The first ones explain the rest.
const maxFindings = 20

// find notes a broken guarantee.
func (a *arena) find(format string, args ...any) {
	text := fmt.Sprintf("at %.3f s: ", time.Since(a.book.Start).Seconds()) + fmt.Sprintf(format, args...)
	a.Note("FOUND %s", text)
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.findings) < maxFindings {
		a.findings = append(a.findings, text)
	}
}

// Failed reports whether anything was found.
func (a *arena) Failed() bool { return len(a.found()) > 0 }

func (a *arena) found() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.findings
}

// leader returns the node that leads in the latest term, or nil if none says that it leads.
func (a *arena) leader() *harness.Node {
	type answer struct {
		node *harness.Node
		term string
	}
	answers := make(chan answer, len(a.Nodes))
	for _, n := range a.Nodes {
		go func() {
			info, err := ask(n)
			if err == nil && info["raft_role"] == "leader" {
				answers <- answer{n, fmt.Sprintf("%20s", info["raft_term"])}
				return
			}
			answers <- answer{}
		}()
	}
	var best answer
	for range a.Nodes {
		if got := <-answers; got.node != nil && got.term > best.term {
			best = got
		}
	}
	return best.node
}

// ask returns INFO raft of a node that may be paused.
func ask(n *harness.Node) (map[string]string, error) {
	c, err := n.Dial()
	if err != nil {
		return nil, err
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(300 * time.Millisecond))
	return info(c.Do("INFO", "raft"))
}

func info(reply any, err error) (map[string]string, error) {
	text, _ := reply.(string)
	return infotext.Fields(text), err
}
