package hostile

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"holdfast/test/internal/loadgen"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

const (
	// mostWait is how long a script may keep another client waiting on a machine that has nothing
	// else to do. On a slow machine it is twice the time of a plain loop: see arena.loop.
	mostWait = 2 * time.Second

	// serveTimeout is how long the test waits for nodes that do not serve. Then it starts a new cluster.
	serveTimeout = 2 * time.Minute

	// mostMemory is the resident memory of a node at which the test ends it, so that an attack
	// cannot use up the machine.
	mostMemory = 2 << 30
)

// scale is how much the attacks have to work with.
type scale struct {
	elements int      // see fill
	settings []string // for CONFIG SET
}

var (
	// full has the default limits, and the maxmemory of a node that has mostMemory.
	full = scale{100_000, []string{"maxmemory", "992mb", "script-max-memory", "768mb"}}

	// small has limits that an attack reaches in a hundredth of the time.
	small = scale{5000, []string{"script-max-instructions", "2500000", "script-max-memory", "8mb",
		"write-max-instructions", "3000000", "read-max-instructions", "20000000"}}
)

// apply sets the limits of a node's cluster.
func (s scale) apply(n *harness.Node) error {
	_, err := n.Do(append([]string{"CONFIG", "SET"}, s.settings...)...)
	return err
}

// arena is a cluster of three nodes with clients at all of them.
type arena struct {
	*harness.Cluster
	scale      scale
	slack      int           // how many times as long as usual everything may take
	loop       time.Duration // the processor time of a plain endless loop, once an attack has taken longer than mostWait
	load       *loadgen.Load
	loads      int           // how many there have been
	subscriber *harness.Conn // only at one node: PUBLISH may reply something else there

	memory atomic.Int64 // the most that any node has had since it was last reset
	stop   chan struct{}
}

func open(binary, dir string, scale scale, slack int) (*arena, error) {
	// The nodes take no snapshots, so that a restart runs all scripts again. They do not compare
	// their states either: the test does.
	flags := []string{"--snapshot-bytes", "64gb", "--digest-interval", "0", "--log-format", "text"}
	if !need.IsQuiet() { // on a busy machine, one script can outlast the default commit timeout of the other clients
		flags = append(flags, "--commit-timeout", serveTimeout.String())
	}
	c, err := harness.New(harness.Config{Binary: binary, Dir: dir, Flags: flags})
	if err != nil {
		return nil, err
	}
	a := &arena{Cluster: c, scale: scale, slack: slack, stop: make(chan struct{})}
	go a.watchMemory()
	if err := a.begin(); err != nil {
		a.close()
		return nil, err
	}
	return a, nil
}

// begin starts the nodes and their clients.
func (a *arena) begin() error {
	if err := a.Start(); err != nil {
		return err
	}
	if err := fill(a.Nodes[0].Addr, a.scale.elements); err != nil {
		return err
	}
	if err := a.scale.apply(a.Nodes[0]); err != nil {
		return err
	}
	return a.startClients()
}

func (a *arena) startClients() error {
	if a.subscriber != nil {
		a.subscriber.Close()
	}
	var err error
	if a.subscriber, err = a.Nodes[0].Dial(); err != nil {
		return err
	}
	if err := a.subscriber.Send("SUBSCRIBE", "news"); err != nil {
		return err
	}
	a.loads++
	a.load = loadgen.Start(a.Addrs(), loadgen.Options{
		Clients: 4, Interval: 10 * time.Millisecond, Prefix: fmt.Sprintf("load%d:", a.loads), NoDeadlines: true,
	})
	return a.load.Served(serveTimeout)
}

// again starts an empty cluster in place of one that is broken.
func (a *arena) again() error {
	a.end()
	for _, n := range a.Nodes {
		if err := n.Wipe(); err != nil {
			return err
		}
	}
	return a.begin()
}

// end kills the nodes first, so that no client waits for them.
func (a *arena) end() {
	for _, n := range a.Nodes {
		n.Kill()
	}
	if a.load != nil {
		a.load.Stop()
	}
}

func (a *arena) close() {
	close(a.stop)
	a.end()
	a.Close()
}

// watchMemory ends nodes that use too much memory.
func (a *arena) watchMemory() {
	for {
		for _, n := range a.Nodes {
			memory, err := n.RSS()
			if err != nil {
				continue
			}
			a.memory.Store(max(a.memory.Load(), memory))
			if memory > mostMemory {
				n.Signal(syscall.SIGKILL) // not Kill: the node counts as crashed
			}
		}
		select {
		case <-a.stop:
			return
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// outcome is what an attack did.
type outcome struct {
	name   string
	reply  string
	took   time.Duration // until the attacker had its reply
	wait   time.Duration // the longest of another client
	used   time.Duration // processor time of the node that used most
	limit  time.Duration // for wait, with the machine as busy as it was; 0: the nodes did not serve again
	memory int64         // the most of a node
	broken error         // the guarantee that the attack has broken
}

var errWaited = errors.New("another client waited too long")

// evaluate is run, but repeats an attack that only kept other clients waiting, each time after a plain loop. The speed of a shared
// machine changes by half within a minute, so one comparison proves nothing.
func (a *arena) evaluate(hostile attack, n *harness.Node) (outcome, error) {
	const tries = 3
	o, err := a.run(hostile, n)
	for try := 0; try < tries && err == nil && errors.Is(o.broken, errWaited); try++ {
		if o, err = a.run(endlessLoop, n); err != nil || o.broken != nil && !errors.Is(o.broken, errWaited) {
			break
		}
		a.loop = o.used
		o, err = a.run(hostile, n)
	}
	return o, err
}

// run sends an attack to a node and returns what it did. If the cluster no longer works, it is
// replaced.
func (a *arena) run(attack attack, n *harness.Node) (o outcome, err error) {
	o.name = attack.name
	a.memory.Store(0)
	errorsBefore := a.load.Findings().Errors
	termBefore, _ := n.Index("raft_term")
	before, began := a.processors(), time.Now()
	a.load.Watch()

	conn, err := n.Dial()
	if err != nil {
		return o, err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Duration(a.slack) * serveTimeout)) // the nodes are busy until the attack has its reply
	o.reply, o.broken = send(conn, attack)
	o.took = time.Since(began)
	if err := a.serves(); err != nil {
		o.broken = err
		o.wait, o.memory = time.Since(began), a.memory.Load()
		return o, a.again()
	}
	if o.wait, err = a.load.Pause(serveTimeout); err != nil {
		return o, err
	}
	o.memory = a.memory.Load()
	now := a.processors()
	o.used, o.limit = most(before, now), time.Duration(a.slack)*limit(max(mostWait, 2*a.loop), before, now, time.Since(began))
	findings := a.load.Findings()
	term, _ := n.Index("raft_term")
	switch {
	case o.broken != nil:
	case o.wait > o.limit && need.IsQuiet():
		o.broken = fmt.Errorf("%w: %v; the limit is %v", errWaited, o.wait, o.limit)
	case term != termBefore && need.IsQuiet():
		o.broken = fmt.Errorf("there was an election: term %d, before %d", term, termBefore)
	case findings.Errors > errorsBefore:
		o.broken = fmt.Errorf("other clients got errors: %v", findings)
	}
	return o, nil
}

// send returns an error if the node's next reply is not the one to the next command.
func send(conn *harness.Conn, attack attack) (string, error) {
	reply, err := attack.try(conn, attack.size)
	text := describe(reply, err)
	var refusal harness.Error
	if err != nil && !errors.As(err, &refusal) {
		return text, nil // the connection is closed, which is a defence as well
	}
	if next, err := conn.Do("ECHO", "in step"); err == nil && next != "in step" || errors.As(err, &refusal) {
		return text, fmt.Errorf("the next reply on the connection is %s", describe(next, err))
	}
	return text, nil
}

// serves waits until all nodes serve their clients. An error says which one does not.
func (a *arena) serves() error {
	for deadline := time.Now().Add(serveTimeout); ; {
		err := a.load.Served(time.Second)
		if slices.ContainsFunc(a.Nodes, (*harness.Node).Crashed) {
			time.Sleep(time.Second) // others may follow
			return a.ended()
		}
		for _, n := range a.Nodes {
			if err == nil {
				err = n.Ready()
			}
		}
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("the nodes have not served for %v: %w", serveTimeout, err)
		}
	}
}

// ended says which nodes have ended, and why.
func (a *arena) ended() error {
	var all []error
	for _, n := range a.Nodes {
		switch {
		case !n.Crashed():
		case a.memory.Load() > mostMemory:
			all = append(all, fmt.Errorf("%s has ended: it used more than %d MB", n.Name, mostMemory>>20))
		default:
			all = append(all, fmt.Errorf("%s has ended: %s", n.Name, lastWords(n.Log())))
		}
	}
	return errors.Join(all...)
}

// lastWords returns the line that the Go runtime writes before it ends a process.
func lastWords(log string) string {
	for _, start := range []string{"fatal error: ", "panic: "} {
		if at := strings.LastIndex(log, start); at >= 0 {
			line, _, _ := strings.Cut(log[at:], "\n")
			return line[:min(len(line), 200)]
		}
	}
	return "its log does not say why"
}
